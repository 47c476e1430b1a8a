package reloader

import (
	"context"
	"slices"
	"sync/atomic"

	"weir/config"
	"weir/internal/filewatch"
)

const (
	restoreAdvice = "restore the file, or run weir reload if this is intended"
	exposedAdvice = "this reload has exposed the route, so restore the file unless that is intended"
	clearedNote   = " (this reload has cleared the warning)"
)

// included follows the included files and address lists. Reloader.loading guards all fields but the atomic ones.
type included struct {
	saved   *copyFile
	watcher *filewatch.Watcher
	inputs  *config.Inputs // from the last load, even if it failed
	paths   []string       // what watcher has

	baselines []baseline // earlier configurations with guards that are now lost, oldest first
	gaps      gaps
	misplaced config.Faults // These are warnings about relative paths.

	opened        atomic.Pointer[config.Faults] // for the status
	hasLostGuards atomic.Bool                   // Some of opened are about lost guards, or about a comparison that failed.
	isClean       atomic.Bool                   // There is nothing that a reload could confirm.

	compared map[[2]*config.Config]losses // A reload needs each comparison several times. It is nil after a successful one.
}

// losses is the result of [config.Config.OpenedSince].
type losses struct{ all, suspect config.Faults }

// lostSince compares file with an earlier configuration. The caller may change the results.
func (in *included) lostSince(file, earlier *config.Config) (all, suspect config.Faults) {
	pair := [2]*config.Config{file, earlier}
	found, isKnown := in.compared[pair]
	if !isKnown {
		found.all, found.suspect = file.OpenedSince(earlier)
	}
	if in.compared != nil {
		in.compared[pair] = found
	}
	return slices.Clone(found.all), slices.Clone(found.suspect)
}

// follow watches the files of a load, and reports whether they are other files than before.
func (in *included) follow(inputs *config.Inputs) (differ bool) {
	before := in.paths
	in.inputs = inputs
	in.paths = inputs.Paths()
	in.watcher.Set(in.paths...)
	return !slices.Equal(before, in.paths)
}

// load reads the configuration. Unless confirms is set, it refuses to open a route whose file has gone or is cut short.
func (in *included) load(source config.Source, previous *config.Config, confirms bool) (*config.Config, error) {
	file, inputs, err := source.LoadWithInputs()
	in.follow(inputs)
	in.compared = map[[2]*config.Config]losses{}
	if err != nil || confirms {
		return file, err
	}
	if _, suspect := in.exposedBy(file, previous); len(suspect) > 0 {
		return nil, refusal(suspect, previous, file)
	}
	return file, nil
}

// refusal explains why kept stays active instead of file, and warns that removed API keys still work.
func refusal(exposed config.Faults, kept, file *config.Config) config.Faults {
	exposed = slices.Clone(exposed)
	if customers := kept.CustomersWithRemovedKeys(file); customers != "" {
		exposed[0].Message += ", and removed API keys of " + customers + " still work"
	}
	return withAdvice(exposed, restoreAdvice)
}

// exposedBy returns the routes of damaged files that file would newly expose, and the configurations that guarded them.
func (in *included) exposedBy(file, previous *config.Config) (guardedIn []*config.Config, exposed config.Faults) {
	for _, b := range append(slices.Clone(in.baselines), baseline{conf: previous}) {
		if b.isMuted(file) || b.conf != previous && !in.awaitsFiles(previous, b.conf) {
			continue
		}
		_, suspect := in.lostSince(file, b.conf)
		suspect = slices.DeleteFunc(suspect, func(f config.Fault) bool { return slices.Contains(exposed, f) })
		if len(suspect) > 0 {
			guardedIn = append(guardedIn, b.conf)
			exposed = append(exposed, suspect...)
		}
	}
	return guardedIn, exposed
}

// remember returns the guards that are lost after a reload, and the warnings that it has cleared. A loss stays in the status until
// the guard is back, or a reload confirms it. A reload doesn't confirm the losses that it causes itself: they stay until the next
// one, so the file's owner sees them.
func (in *included) remember(file, previous *config.Config, confirms bool) (warnings config.Faults, o outcome) {
	defer func() { in.compared = nil }()
	in.baselines = append(in.baselines, baseline{conf: previous})
	if !confirms {
		return in.compare(file), o
	}
	guardedIn, exposed := in.exposedBy(file, previous)
	opened := in.compare(file)
	if lost, _ := in.lostSince(file, previous); len(lost) > 0 {
		guardedIn = append(guardedIn, previous)
	}
	wasDropped := !slices.ContainsFunc(in.baselines, func(b baseline) bool { return b.conf == previous })
	if wasDropped && slices.Contains(guardedIn, previous) { // An older baseline has reported the same losses.
		in.baselines = append(in.baselines, baseline{conf: previous})
	}
	in.baselines = confirm(in.baselines, file, previous, guardedIn)
	o.cleared = in.gaps.warning()
	in.gaps = gaps{}
	o.lasting = in.compare(file)
	warnings = withAdvice(exposed, exposedAdvice)
	for _, f := range opened {
		if slices.Contains(exposed, f) {
			continue
		}
		if !slices.Contains(o.lasting, f) {
			o.cleared = append(o.cleared, f)
			f.Message += clearedNote
		}
		warnings = append(warnings, f)
	}
	return warnings, o
}

// compare returns the baselines' guards that file has lost, and shows them in the status. It drops baselines that add none,
// unless a later reload could expose their routes.
func (in *included) compare(file *config.Config) (opened config.Faults) {
	awaited := in.withVanishedRoutes(in.baselines, file)
	var needed []baseline
	var warnings config.Faults
	muted := 0
	for _, b := range in.baselines {
		if b.isMuted(file) {
			needed = append(needed, b)
			muted++
			continue
		}
		lost, _ := in.lostSince(file, b.conf)
		lost = slices.DeleteFunc(lost, func(f config.Fault) bool { return slices.Contains(opened, f) })
		opened = append(opened, lost...)
		warnings = append(warnings, withAdvice(lost, b.advice())...)
		if slices.Contains(awaited, b.conf) || len(lost) > 0 && len(needed) < maxBaselines+len(awaited)+muted {
			needed = append(needed, baseline{conf: b.conf})
		}
	}
	in.baselines = needed
	warnings = slices.Concat(warnings, in.gaps.warning(), in.misplaced)
	in.opened.Store(&warnings)
	in.hasLostGuards.Store(len(opened) > 0 || in.gaps.warning() != nil)
	in.isClean.Store(len(needed) == 0 && in.gaps.warning() == nil)
	return opened
}

// HasLostGuards reports whether the status warns about an access control or limit that an edit has removed, or may have.
func (r *Reloader) HasLostGuards() bool { return r.included.hasLostGuards.Load() }

// withOpened returns a function that adds the lost guards to warnings.
func (in *included) withOpened(warnings func() config.Faults) func() config.Faults {
	return func() config.Faults {
		if opened := in.opened.Load(); opened != nil {
			return slices.Concat(*opened, warnings())
		}
		return warnings()
	}
}

func withAdvice(faults config.Faults, advice string) config.Faults {
	faults = slices.Clone(faults)
	for i := range faults {
		faults[i].Message += ": " + advice
	}
	return faults
}

// followIncluded reloads when an included file or an address list appears, changes or goes, until ctx ends.
func (r *Reloader) followIncluded(ctx context.Context) {
	r.included.watcher.Run(ctx, func() {
		r.loading.Lock()
		defer r.loading.Unlock()
		if r.included.follow(r.included.inputs) {
			return // the watcher calls again when the new files have settled too
		}
		if r.included.inputs.Changed() {
			r.reloadForWatcherLocked()
		}
	})
}
