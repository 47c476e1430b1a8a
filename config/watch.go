package config

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"
)

// How Watch waits: a change is told once the file has looked the same for settle; without a notice, every poll.
const (
	settle = 100 * time.Millisecond
	poll   = 2 * time.Second
)

// Watch calls changed, in this goroutine, whenever the file changes, until ctx ends. known is the file's os.Stat from before it was last
// read. Watch observes the directory, because editors rename files and Kubernetes swaps links. It also polls, for file systems without
// notifications. A change of identity, size or time is reported once it has settled. A removed file is reported when it returns.
func Watch(ctx context.Context, path string, known os.FileInfo, changed func()) {
	events := make(chan fsnotify.Event)
	var watcherErrors chan error
	if w, err := fsnotify.NewWatcher(); err == nil {
		defer func() { _ = w.Close() }()
		if w.Add(filepath.Dir(path)) == nil {
			events, watcherErrors = w.Events, w.Errors
		}
	}
	told, seen := known, known
	look := time.After(0) // fires when a change may have settled; now, as it may have changed since known
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-events:
			if look == nil {
				look = time.After(settle)
			}
			continue
		case <-watcherErrors:
			// A queue that ran over or a directory that went away: the ticker looks.
			continue
		case <-ticker.C:
			if look != nil {
				continue
			}
		case <-look:
			look = nil
		}
		now, _ := os.Stat(path)
		switch {
		case now == nil || sameFile(told, now):
			seen = now
		case sameFile(seen, now):
			told = now
			changed()
		default:
			seen = now
			look = time.After(settle)
		}
	}
}

func sameFile(a, b os.FileInfo) bool {
	return a != nil && b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
