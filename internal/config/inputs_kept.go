package config

import (
	"cmp"
	"maps"
	"slices"

	"weir/internal/config/faulttext"
)

// An included file is lost if it is deleted or empty. Without its routes, a broader route may serve their requests, so a reload
// that nobody has asked for keeps the file's last content. That content lives only in the Inputs of the active configuration.

// maxTrials bounds the configurations that one reload builds to find out which lost files it can drop. It keeps the rest.
const maxTrials = 32

// LoadKeeping is LoadWithInputs, but it keeps active's content of the lost files whose routes would otherwise be exposed.
// It also keeps the lost files without which that content is invalid. active must have no stored changes.
func (s Source) LoadKeeping(active *Config) (*Config, *Inputs, error) {
	return s.loadConsistently(func() loaded { return newKeeper(s, active, s.loadOnce()).choose() })
}

// KeptFiles returns the sorted paths of the lost files whose last content c uses.
func (c *Config) KeptFiles() (paths []string) {
	for path, f := range c.Inputs().included {
		if f.isKept {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// NeedsKeptFiles reports whether the files on disk are invalid without [Config.KeptFiles], so that a restart would fail.
func (c *Config) NeedsKeptFiles() bool { return c.Inputs().needsKept }

// keeper decides which lost files one reload keeps. It starts with all of them, and drops those that it can.
type keeper struct {
	source    Source
	active    *Config
	onDisk    loaded          // result without any lost file
	protected map[string]bool // files that have protected routes in active
	kept      []string
	optional  []string // lost files whose absence is no error by itself
	best      *loaded  // result with kept, or nil if no file has been dropped
	isOpening bool     // whether dropping some file has exposed a route
	trials    int
}

func newKeeper(s Source, active *Config, onDisk loaded) *keeper {
	k := &keeper{source: s, active: active, onDisk: onDisk, protected: map[string]bool{}}
	for _, path := range slices.Sorted(maps.Keys(active.Inputs().included)) {
		isLost, isRequired := onDisk.inputs.lossOf(path)
		if isLost {
			k.kept = append(k.kept, path)
		}
		if isLost && !isRequired {
			k.optional = append(k.optional, path)
		}
	}
	return k
}

// choose returns the result of the reload.
func (k *keeper) choose() loaded {
	if len(k.kept) == 0 {
		return k.onDisk
	}
	routes := k.active.RouteSet()
	for i := range routes.Routes {
		if routes.ClosesItsPaths(&routes.Routes[i]) {
			k.protected[k.active.routeFile(i)] = true
		}
	}
	k.dropHarmless()
	if !k.isOpening && !slices.ContainsFunc(k.kept, k.isProtected) {
		return k.onDisk // If this is an error, such as a missing pool, the operator should see it.
	}
	if k.best != nil {
		return *k.best
	}
	all := k.load(k.kept)
	if all.err != nil {
		return k.refuse(all, all.err.Error())
	}
	if exposed := k.exposedBy(all.conf); len(exposed) > 0 { // Another file has taken the name of a kept route.
		return k.refuse(all, exposed[slices.Min(slices.Collect(maps.Keys(exposed)))])
	}
	return all
}

func (k *keeper) isProtected(path string) bool { return k.protected[path] }

// dropHarmless drops the files that no protected route needs.
func (k *keeper) dropHarmless() {
	// Files without protected routes go first, because they are the likeliest to be dropped before the trials run out.
	unprotected := slices.DeleteFunc(slices.Clone(k.optional), k.isProtected)
	candidates := slices.Concat(unprotected, without(k.optional, unprotected))
	for { // A file that one pass has dropped may have been the only user of another.
		before := len(k.kept)
		k.drop(candidates)
		candidates = slices.DeleteFunc(candidates, func(path string) bool { return !slices.Contains(k.kept, path) })
		if len(k.kept) == before {
			return
		}
	}
}

// drop drops as many files of a group as it can, without exposing a route or making the configuration invalid.
func (k *keeper) drop(group []string) {
	if len(group) == 0 || k.trials == maxTrials {
		return
	}
	k.trials++
	rest := without(k.kept, group)
	trial := k.load(rest)
	if trial.err == nil {
		exposed := k.exposedBy(trial.conf)
		if len(exposed) == 0 {
			k.kept = rest
			k.best = &trial
			return
		}
		k.isOpening = true
		if others := without(group, slices.Collect(maps.Keys(exposed))); len(others) < len(group) {
			k.drop(others)
			return
		}
	}
	if half := len(group) / 2; half > 0 {
		k.drop(group[:half])
		k.drop(group[half:])
	}
}

// load builds the configuration from the files on disk, and the last content of the given lost files.
func (k *keeper) load(kept []string) loaded {
	if len(kept) == 0 {
		return k.onDisk
	}
	inputs := k.onDisk.inputs.clone()
	inputs.needsKept = k.onDisk.err != nil
	clear(inputs.included)
	for _, path := range kept {
		f := k.active.Inputs().included[path]
		f.isKept = true
		inputs.included[path] = f
	}
	conf, err := k.source.parse(k.source.Name, inputs.mainText, inputs)
	return loaded{conf: conf, inputs: inputs, err: err}
}

// exposedBy returns a message for each lost file that has a route which c exposes.
func (k *keeper) exposedBy(c *Config) map[string]string {
	exposed := map[string]string{}
	previous := k.active.RouteSet().ByName()
	current := c.RouteSet().ByName()
	for _, x := range c.exposedByLostFiles(k.active) {
		if x.Name == "" { // The comparison is incomplete, so any protected route that is gone may be exposed.
			for name, i := range previous {
				_, exists := current[name]
				if file := k.active.routeFile(i); !exists && k.protected[file] && slices.Contains(k.kept, file) {
					exposed[file] = cmp.Or(exposed[file], x.Message)
				}
			}
			continue
		}
		file := k.active.routeFile(previous[x.Name])
		j, exists := current[x.Name]
		isOtherEdit := exists && c.routeFile(j) == file // The route is kept, and has lost a shared setting.
		if !isOtherEdit && k.isLost(file) {
			exposed[file] = cmp.Or(exposed[file], x.Message)
		}
	}
	return exposed
}

// isLost is false for a file that the main file no longer includes, which is a deliberate edit.
func (k *keeper) isLost(path string) bool {
	isLost, _ := k.onDisk.inputs.lossOf(path)
	return isLost
}

// refuse returns the failure of a reload that can neither drop the lost files nor keep them.
func (k *keeper) refuse(all loaded, cause string) loaded {
	if k.onDisk.err != nil { // weir reload would fail too, so the errors come first.
		return loaded{inputs: all.inputs, err: cmp.Or(all.err, k.onDisk.err)}
	}
	message := "dropping the deleted or empty " + faulttext.FirstFew(k.kept) + " would expose a route, and the last content conflicts with " +
		"other edits: restore it, or run weir reload to drop it. The conflict: " + cause
	return loaded{inputs: all.inputs, err: Faults{{Message: message}}}
}

// without returns a copy of paths that lacks those in others.
func without(paths, others []string) []string {
	isOther := namesOf(others, func(path *string) string { return *path })
	return slices.DeleteFunc(slices.Clone(paths), isOther.has)
}
