package reloader

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"weir/config"
	"weir/internal/api"
	"weir/internal/filewatch"
)

const (
	restoreAdvice = "restore the file, or run weir reload if this is intended"
	exposedAdvice = "this reload has exposed the route, so restore the file unless that is intended"
	copyProblem   = "cannot use the copy of the configuration files from the previous run"

	maxBaselines = 8
)

// included follows the included files and address lists. Reloader.loading guards all fields but opened.
type included struct {
	watcher *filewatch.Watcher
	inputs  *config.Inputs // from the last load, even if it failed
	paths   []string       // what watcher has

	baselines []*config.Config              // earlier configurations with guards that are now lost, oldest first
	muted     []*config.Config              // These baselines were confirmed, and count again when a maintenance page goes.
	copyErr   error                         // It says why the saved copy is unusable. The copy is kept until somebody asks for a reload.
	misplaced config.Faults                 // These are warnings about relative paths.
	opened    atomic.Pointer[config.Faults] // for the status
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
	if err != nil || confirms {
		return file, err
	}
	if _, suspect := in.exposedBy(file, previous); len(suspect) > 0 {
		return nil, withAdvice(suspect, restoreAdvice)
	}
	return file, nil
}

// exposedBy returns the routes of damaged files that file would newly expose, and the configurations that guarded them.
func (in *included) exposedBy(file, previous *config.Config) (guardedIn []*config.Config, exposed config.Faults) {
	for _, baseline := range append(slices.Clone(in.baselines), previous) {
		isMuted := slices.Contains(in.muted, baseline) && !endsMaintenance(file, previous, baseline)
		if isMuted || baseline != previous && !awaitsFiles(previous, baseline) {
			continue
		}
		_, suspect := file.OpenedSince(baseline)
		suspect = slices.DeleteFunc(suspect, func(f config.Fault) bool { return slices.Contains(exposed, f) })
		if len(suspect) > 0 {
			guardedIn = append(guardedIn, baseline)
			exposed = append(exposed, suspect...)
		}
	}
	return guardedIn, exposed
}

// awaitsFiles reports whether guarded routes of baseline have vanished from active without being exposed yet.
func awaitsFiles(active, baseline *config.Config) bool {
	if len(active.VanishedSince(baseline)) == 0 {
		return false
	}
	_, exposed := active.OpenedSince(baseline)
	return len(exposed) == 0
}

// endsMaintenance reports whether file removes a maintenance page that was added after baseline.
func endsMaintenance(file, previous, baseline *config.Config) bool {
	remaining := file.PagesAddedSince(baseline)
	return slices.ContainsFunc(previous.PagesAddedSince(baseline), func(page string) bool { return !slices.Contains(remaining, page) })
}

// withVanishedRoutes returns up to maxBaselines baselines that cover the guarded routes that have most recently vanished from file.
func withVanishedRoutes(baselines []*config.Config, file *config.Config) (needed []*config.Config) {
	covered := map[string]bool{}
	for _, baseline := range baselines {
		if !awaitsFiles(file, baseline) {
			continue
		}
		before := len(covered)
		for _, id := range file.VanishedSince(baseline) {
			covered[id] = true
		}
		if len(covered) > before {
			needed = append(needed, baseline)
		}
	}
	if len(needed) > maxBaselines {
		return withVanishedRoutes(baselines[1:], file)
	}
	return needed
}

// remember returns the guards that are lost after a reload. They stay in the status until they are back, or a reload confirms
// the loss. A reload doesn't confirm the losses that it causes itself: they stay until the next one, so the file's owner sees them.
func (in *included) remember(file, previous *config.Config, confirms bool) config.Faults {
	in.baselines = append(in.baselines, previous)
	in.muted = slices.DeleteFunc(in.muted, func(baseline *config.Config) bool { return endsMaintenance(file, previous, baseline) })
	if !confirms {
		return in.compare(file)
	}
	guardedIn, exposed := in.exposedBy(file, previous)
	opened := in.compare(file)
	if lost, _ := file.OpenedSince(previous); len(lost) > 0 && !slices.Contains(guardedIn, previous) {
		guardedIn = append(guardedIn, previous)
	}
	in.confirm(file, previous, guardedIn)
	in.copyErr = nil
	_ = in.compare(file) // The status shows these warnings.
	others := slices.DeleteFunc(opened, func(f config.Fault) bool { return slices.Contains(exposed, f) })
	return append(withAdvice(exposed, exposedAdvice), others...)
}

// confirm drops the baselines, except those in guardedIn. It keeps those from before a maintenance page too, because nobody could
// see, and so confirm, what the page hides.
func (in *included) confirm(file, previous *config.Config, guardedIn []*config.Config) {
	in.muted = nil
	for _, baseline := range in.baselines {
		switch {
		case slices.Contains(guardedIn, baseline):
		case endsMaintenance(file, previous, baseline):
			guardedIn = append(guardedIn, baseline)
		case len(file.PagesAddedSince(baseline)) > 0:
			in.muted = append(in.muted, baseline)
		}
	}
	in.muted = in.muted[max(0, len(in.muted)-maxBaselines):]
	in.baselines = slices.Concat(in.muted, guardedIn)
}

// compare returns the baselines' guards that file has lost, and shows them in the status. It drops baselines that add none,
// unless a later reload could expose their routes.
func (in *included) compare(file *config.Config) (opened config.Faults) {
	awaited := withVanishedRoutes(in.baselines, file)
	var needed []*config.Config
	for _, baseline := range in.baselines {
		if slices.Contains(in.muted, baseline) {
			needed = append(needed, baseline)
			continue
		}
		lost, _ := file.OpenedSince(baseline)
		lost = slices.DeleteFunc(lost, func(f config.Fault) bool { return slices.Contains(opened, f) })
		opened = append(opened, lost...)
		if slices.Contains(awaited, baseline) || len(lost) > 0 && len(needed) < maxBaselines+len(awaited) {
			needed = append(needed, baseline)
		}
	}
	in.baselines = needed
	warnings := withAdvice(opened, "if this is intended, run weir reload to clear this warning")
	if in.copyErr != nil {
		message := fmt.Sprintf("%s, because %v: check that no file is missing or truncated, and run weir reload to clear this warning",
			copyProblem, in.copyErr)
		warnings = append(warnings, config.Fault{Message: message})
	}
	warnings = append(warnings, in.misplaced...)
	in.opened.Store(&warnings)
	return opened
}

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
			_, _ = r.reloadLocked(&api.Write{From: byWatcher}, false) // it has logged any error
		}
	})
}
