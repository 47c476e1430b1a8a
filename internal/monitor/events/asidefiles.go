package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/system"
	"weir/internal/files/store"
)

const (
	asideVersion = 1
	asideSuffix  = ".json"
	diskTimeout  = 5 * time.Second
)

// asideFile is the stored form of events that were set aside together.
type asideFile struct {
	Version int        `json:"version"`
	Events  []SetAside `json:"events"`
}

// asideFiles is the directory of one sink's set-aside events. Each file has a name of its own, so two processes that
// overlap during a restart do not overwrite each other's new events. It is safe for concurrent use.
type asideFiles struct {
	dir   string // empty keeps nothing
	log   *slog.Logger
	busy  chan struct{}   // held during I/O
	known map[string]bool // names of the files that this process has read or written; guarded by busy

	mu         sync.Mutex
	outdated   map[string]bool // files that differ from memory
	err        error           // of the last I/O
	unreadable []string        // paths
}

func newAsideFiles(journalDir, sinkName string, log *slog.Logger) *asideFiles {
	f := &asideFiles{log: log, busy: make(chan struct{}, 1), known: map[string]bool{}, outdated: map[string]bool{}}
	if journalDir != "" {
		f.dir = filepath.Join(journalDir, "set-aside", asideDirName(sinkName))
	}
	return f
}

// do is run, and keeps the outcome for the warnings.
func (f *asideFiles) do(ctx context.Context, work func() error) error {
	err := f.run(ctx, work)
	if ctx.Err() == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.err = err
	}
	return err
}

// run runs one piece of I/O at a time. It stops waiting if ctx ends or the disk hangs, and the work then goes on alone.
func (f *asideFiles) run(ctx context.Context, work func() error) error {
	bounded, cancel := context.WithTimeoutCause(ctx, diskTimeout, fmt.Errorf("%s is not responding", f.dir))
	defer cancel()
	select {
	case f.busy <- struct{}{}:
	case <-bounded.Done():
		return context.Cause(bounded)
	}
	done := make(chan error, 1)
	go func() { // abandoned if the disk hangs
		done <- work()
		<-f.busy
	}()
	select {
	case err := <-done:
		return err
	case <-bounded.Done():
		return context.Cause(bounded)
	}
}

// readNew returns the events of the files that are not known yet, except those that the caller has.
// It leaves a file that it cannot read as it is.
func (f *asideFiles) readNew(has func(id string) bool) (entries []*asideEntry, _ error) {
	if f.dir == "" {
		return nil, nil
	}
	files, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	f.forgetRemoved(files)
	seen := map[string]bool{}
	for _, file := range files {
		name, ok := strings.CutSuffix(file.Name(), asideSuffix)
		if !ok || f.known[name] {
			continue
		}
		f.known[name] = true
		for _, e := range f.read(filepath.Join(f.dir, file.Name())) {
			if seen[e.Event.ID] || has(e.Event.ID) {
				f.outdate(name)
				continue
			}
			seen[e.Event.ID] = true
			entries = append(entries, newAsideEntry(e, name))
		}
	}
	return entries, err
}

// forgetRemoved ends the warning about each unreadable file that is no longer among files.
func (f *asideFiles) forgetRemoved(files []fs.DirEntry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unreadable = slices.DeleteFunc(f.unreadable, func(path string) bool {
		return !slices.ContainsFunc(files, func(file fs.DirEntry) bool { return file.Name() == filepath.Base(path) })
	})
}

func (f *asideFiles) read(path string) []SetAside {
	var content asideFile
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // another process has just removed it
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &content)
	}
	if err == nil && content.Version != asideVersion {
		err = fmt.Errorf("the file has format version %d, but this version of weir supports %d", content.Version, asideVersion)
	}
	if err == nil {
		return content.Events
	}
	f.log.Error("cannot read set-aside events; leaving them in place", "file", path, "error", err)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unreadable = append(f.unreadable, path)
	return nil
}

// write replaces a file durably, or removes it if there are no events.
func (f *asideFiles) write(name string, events []SetAside) error {
	if f.dir == "" {
		return nil
	}
	path := filepath.Join(f.dir, name+asideSuffix)
	if len(events) == 0 {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		delete(f.known, name)
		return nil
	}
	f.known[name] = true
	text, err := json.Marshal(asideFile{Version: asideVersion, Events: events})
	if err != nil {
		return err
	}
	if err := store.Replace(path, text); err != nil {
		return err
	}
	_ = system.SyncDir(f.dir) // the file is written all the same
	return nil
}

func (f *asideFiles) outdate(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outdated[name] = true
}

// rewrite writes the outdated files with what content returns for them.
func (f *asideFiles) rewrite(ctx context.Context, content func(names map[string]bool) map[string][]SetAside) error {
	return f.do(ctx, func() (failure error) {
		f.mu.Lock()
		names := f.outdated
		f.outdated = map[string]bool{}
		f.mu.Unlock()
		events := content(names)
		for name := range names {
			if err := f.write(name, events[name]); err != nil {
				f.outdate(name)
				failure = err
			}
		}
		return failure
	})
}

// warnings says what an operator should fix.
func (f *asideFiles) warnings() (all []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		all = append(all, fmt.Sprintf("set-aside events cannot be read or saved: %v: check node.data_dir", f.err))
	}
	if len(f.unreadable) > 0 {
		all = append(all, fmt.Sprintf("the set-aside events in %s cannot be read: remove that file, or repair it and restart", f.unreadable[0]))
	}
	return all
}
