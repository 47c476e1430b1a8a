package reloader

import (
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/files/filewatch"
	"weir/internal/files/textfile"
)

// settleTime is how long all files must stay the same before an automatic reload, because a sync writes them one by one.
const settleTime = 300 * time.Millisecond

// watched tracks the main file, the included files, the address lists and the fixed responses of the last load.
// After a failure, it also tracks every other file that the configuration names. Reloader.loading guards it.
type watched struct {
	watcher *filewatch.Watcher
	main    string // It is empty if the configuration was not read from a file.
	mainSum [sha256.Size]byte
	inputs  *config.Inputs
	paths   []string // The watcher has these.

	hasFailed bool // whether the last reload failed
}

// newWatched takes the main file's os.Stat from before it was loaded, which may be nil.
func newWatched(source config.Source, loaded os.FileInfo) *watched {
	w := &watched{watcher: filewatch.New()}
	w.watcher.Settle = settleTime
	if source.Text != nil {
		return w
	}
	w.main = source.Name
	w.noteMain()
	if now, _ := os.Stat(w.main); !filewatch.SameFile(loaded, now) { // The sum may be of newer bytes than were loaded.
		clear(w.mainSum[:])
	}
	return w
}

// noteMain remembers the main file's bytes. Call it before a load.
func (w *watched) noteMain() {
	text, err := textfile.ReadFile(w.main, maxFile)
	w.mainSum = sha256.Sum256(text)
	if err != nil { // The load will fail, so the same bytes need another one when they return.
		clear(w.mainSum[:])
	}
}

// follow watches the files of a load, and reports whether they are other files than before.
func (w *watched) follow(inputs *config.Inputs) (differ bool) {
	before := w.paths
	w.inputs = inputs
	w.paths = inputs.Paths()
	if w.hasFailed {
		w.paths = append(w.paths, inputs.NamedPaths()...)
	}
	if w.main != "" {
		w.paths = append(w.paths, w.main)
	}
	w.watcher.Set(w.paths...)
	return !slices.Equal(before, w.paths)
}

// changed reports whether some file has other bytes than the last load read. A removed main file counts when it returns.
func (w *watched) changed() bool {
	if w.inputs.Changed() {
		return true
	}
	if w.main == "" {
		return false
	}
	text, err := textfile.ReadFile(w.main, maxFile)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return w.mainSum != sha256.Sum256(text)
}

// followFiles reloads when a file appears, changes or goes, until ctx ends.
func (r *Reloader) followFiles(ctx context.Context) { r.files.watcher.Run(ctx, r.fileChanged) }

// fileChanged reloads, unless a reload by API or signal has come first.
func (r *Reloader) fileChanged() {
	r.loading.Lock()
	defer r.loading.Unlock()
	if r.files.follow(r.files.inputs) {
		return // The watcher calls again when the new files have settled too.
	}
	isEdited := r.files.changed()
	if isEdited {
		r.rejection = ""
	}
	if isEdited || (r.files.hasFailed && r.files.inputs.NamedChanged()) {
		_, _ = r.reloadLocked(&api.Write{From: byWatcher}, false) // It has logged any new error.
	}
}
