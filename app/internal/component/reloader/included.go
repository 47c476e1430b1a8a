package reloader

import (
	"context"
	"slices"
	"sync/atomic"

	"weir/config"
	"weir/internal/api"
	"weir/internal/filewatch"
)

const restoreAdvice = "restore the file, or run weir reload if this is intended"

// included follows the included files and address lists. Reloader.loading guards all fields but opened.
type included struct {
	watcher *filewatch.Watcher
	inputs  *config.Inputs // from the last load, even if it failed
	paths   []string       // what watcher has

	confirmed *config.Config                // the last file before the guards in opened were lost; nil if there are none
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

// load reads the configuration, and returns the guards of previous that it lacks. If nobody asked for the reload, it refuses to
// open a route whose file has gone or is cut short.
func (in *included) load(source config.Source, previous *config.Config, asked bool) (*config.Config, config.Faults, error) {
	file, inputs, err := source.LoadWithInputs()
	in.follow(inputs)
	if err != nil {
		return nil, nil, err
	}
	opened, suspect := file.OpenedSince(previous)
	if len(suspect) > 0 && !asked {
		return nil, nil, withAdvice(suspect, restoreAdvice)
	}
	if in.confirmed != nil {
		earlier, _ := file.OpenedSince(in.confirmed)
		opened = append(opened, slices.DeleteFunc(earlier, func(f config.Fault) bool { return slices.Contains(opened, f) })...)
	}
	return file, opened, nil
}

// remember keeps lost guards in the status until they are back, or somebody asks for a reload.
func (in *included) remember(opened config.Faults, previous *config.Config, asked bool) {
	if asked || len(opened) == 0 {
		in.confirmed = nil
		in.opened.Store(nil)
		return
	}
	if in.confirmed == nil {
		in.confirmed = previous
	}
	in.opened.Store(new(withAdvice(opened, "if this is intended, run weir reload to clear this warning")))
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
			_, _ = r.reloadLocked(&api.Write{From: byWatcher}) // it has logged any error
		}
	})
}
