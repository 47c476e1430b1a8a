package reloader

import (
	"context"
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

	baselines  []*config.Config              // earlier configurations with guards that are now lost, oldest first
	copyFailed bool                          // The saved copy is unusable. It is kept until somebody asks for a reload.
	opened     atomic.Pointer[config.Faults] // for the status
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
	if _, suspect := file.OpenedSince(previous); len(suspect) > 0 {
		return nil, withAdvice(suspect, restoreAdvice)
	}
	return file, nil
}

// remember returns the guards that are lost after a reload. They stay in the status until they are back, or a reload confirms
// the loss. If that reload itself exposes a damaged file's routes, they stay until the next one, so the file's owner sees them.
func (in *included) remember(file, previous *config.Config, confirms bool) config.Faults {
	in.baselines = append(in.baselines, previous)
	opened := in.compare(file)
	if !confirms {
		return opened
	}
	in.baselines = nil
	in.copyFailed = false
	var exposed config.Faults
	if len(opened) > 0 {
		_, exposed = file.OpenedSince(previous)
	}
	if len(exposed) > 0 {
		in.baselines = []*config.Config{previous}
	}
	in.compare(file)
	others := slices.DeleteFunc(opened, func(f config.Fault) bool { return slices.Contains(exposed, f) })
	return append(withAdvice(exposed, exposedAdvice), others...)
}

// compare returns the baselines' guards that file has lost, and shows them in the status. It drops baselines that add none.
func (in *included) compare(file *config.Config) (opened config.Faults) {
	var needed []*config.Config
	for _, baseline := range in.baselines {
		lost, _ := file.OpenedSince(baseline)
		lost = slices.DeleteFunc(lost, func(f config.Fault) bool { return slices.Contains(opened, f) })
		opened = append(opened, lost...)
		if len(lost) > 0 && len(needed) < maxBaselines {
			needed = append(needed, baseline)
		}
	}
	in.baselines = needed
	warnings := withAdvice(opened, "if this is intended, run weir reload to clear this warning")
	if in.copyFailed {
		warnings = append(warnings, config.Fault{Message: copyProblem + ": check that no file is missing, and run weir reload to clear this warning"})
	}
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
