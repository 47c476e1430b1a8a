package filewatch

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"

	"weir/internal/base/backoff"
	"weir/internal/base/system"
)

const (
	// Settle is how long files must stay the same before a change is reported, so that a writer can finish.
	Settle = 100 * time.Millisecond
	// Poll is the time between two checks without a notification. Network file systems send none.
	Poll = 2 * time.Second

	gather    = 10 * time.Millisecond // notifications within this time cause one check
	maxSettle = 5 * time.Second       // a file that never rests delays a report no longer than this
)

// Watcher reports changes of a set of files. A path that ends in "/." is a directory, whose list of names is watched.
type Watcher struct {
	// PollOnly turns notifications off, which testing/synctest cannot wait for. Set it before Run.
	PollOnly bool
	// Settle replaces the default of that name, unless it is 0. Set it before Run.
	Settle time.Duration

	paths    atomic.Pointer[[]string]
	replaced chan struct{} // tells Run that Set was called
}

// New returns a Watcher of paths. The files need not exist.
func New(paths ...string) *Watcher {
	w := &Watcher{replaced: make(chan struct{}, 1)}
	w.Set(paths...)
	return w
}

// Set replaces the watched files. It never blocks, and Run's callback may call it.
func (w *Watcher) Set(paths ...string) {
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	if old := w.paths.Swap(&paths); old != nil && slices.Equal(*old, paths) {
		return
	}
	select {
	case w.replaced <- struct{}{}:
	default:
	}
}

// Run calls changed, in this goroutine, when a file was written, touched, replaced, removed or created, until ctx ends.
// It also calls changed once for each new set of files, because they may have changed since the caller read them.
// Call Run once.
func (w *Watcher) Run(ctx context.Context, changed func()) {
	var dirs directories
	defer dirs.close()
	poll := backoff.Tick(Poll)
	var paths []string
	var reported []version        // nil until the first report for paths
	var gathered <-chan time.Time // nil unless a notification is waiting
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.replaced:
			paths = *w.paths.Load()
			reported = nil
		case event := <-dirs.events:
			if gathered == nil && concerns(paths, event) {
				gathered = time.After(gather)
			}
			continue
		case <-gathered:
			gathered = nil
		case <-dirs.errors: //nolint:errcheck // notifications were lost, so look at all files
		case <-poll:
		}
		if !w.PollOnly {
			dirs.watch(paths)
		}
		now := versionsOf(paths)
		if slices.EqualFunc(now, reported, sameVersion) {
			continue
		}
		now = settle(ctx, paths, now, cmp.Or(w.Settle, Settle))
		if slices.ContainsFunc(now, func(v version) bool { return system.IsOutOfFiles(v.err) }) {
			continue // That is no change of the file, and the next poll looks again.
		}
		if ctx.Err() == nil && !slices.EqualFunc(now, reported, sameVersion) {
			reported = now
			changed()
		}
	}
}

// settle waits until the files have stayed the same for quiet, and returns their versions.
func settle(ctx context.Context, paths []string, last []version, quiet time.Duration) []version {
	for range maxSettle / quiet {
		select {
		case <-ctx.Done():
			return last
		case <-time.After(quiet):
		}
		now := versionsOf(paths)
		if slices.EqualFunc(now, last, sameVersion) {
			break
		}
		last = now
	}
	return last
}

// concerns reports whether an event may be about one of paths. Kubernetes swaps a link whose name starts with "..".
func concerns(paths []string, event fsnotify.Event) bool {
	name := filepath.Base(event.Name)
	named := func(path string) bool {
		base := filepath.Base(path)
		return base == name || base == "." && !event.Has(fsnotify.Write) && filepath.Dir(path) == filepath.Dir(event.Name)
	}
	return strings.HasPrefix(name, "..") || slices.ContainsFunc(paths, named)
}

// directories receives notifications for the files' directories: most writers replace a file, which would end a watch
// on the file itself. Notifications only speed up a report, so their errors are ignored.
type directories struct {
	notifier *fsnotify.Watcher
	events   <-chan fsnotify.Event
	errors   <-chan error
}

// watch subscribes to the directories of paths and to no others. It renews the watch of a directory that was replaced.
func (d *directories) watch(paths []string) {
	if d.notifier == nil {
		if len(paths) == 0 {
			return
		}
		notifier, err := fsnotify.NewWatcher()
		if err != nil {
			return
		}
		*d = directories{notifier: notifier, events: notifier.Events, errors: notifier.Errors}
	}
	wanted := map[string]bool{}
	for _, path := range paths {
		wanted[filepath.Dir(path)] = true
	}
	for _, dir := range d.notifier.WatchList() {
		if !wanted[dir] {
			_ = d.notifier.Remove(dir)
		}
		delete(wanted, dir)
	}
	for dir := range wanted {
		_ = d.notifier.Add(dir)
	}
}

func (d *directories) close() {
	if d.notifier != nil {
		_ = d.notifier.Close()
	}
}
