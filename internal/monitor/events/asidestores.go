package events

import (
	"context"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/backoff"
)

// rescanEvery is the time between two searches for events that another process has set aside.
const rescanEvery = 5 * time.Second

// asideStores holds the store of each sink that exists or has left events. It is safe for concurrent use.
type asideStores struct {
	journalDir string
	log        *slog.Logger
	root       *asideFiles // the directory that holds the stores
	stop       func()      // nil before start

	mu     sync.Mutex
	stores map[string]*asideStore // by asideDirName
}

func newAsideStores(journalDir string, log *slog.Logger) *asideStores {
	return &asideStores{
		journalDir: journalDir,
		log:        log,
		root:       newAsideFiles(journalDir, "", log),
		stores:     map[string]*asideStore{},
	}
}

// asideDirName returns the name of a sink's directory.
func asideDirName(sinkName string) string {
	return url.QueryEscape(strings.Replace(sinkName, ":", ".", 1))
}

// of returns a sink's store, which may not be loaded yet.
func (a *asideStores) of(sinkName string) *asideStore {
	a.mu.Lock()
	defer a.mu.Unlock()
	dir := asideDirName(sinkName)
	if a.stores[dir] == nil {
		a.stores[dir] = newAsideStore(a.journalDir, sinkName, a.log)
	}
	return a.stores[dir]
}

// all returns the stores, sorted by name.
func (a *asideStores) all() (all []*asideStore) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, dir := range slices.Sorted(maps.Keys(a.stores)) {
		all = append(all, a.stores[dir])
	}
	return all
}

// start begins to follow the disk, once. It finds the events of removed sinks, and those that an old process sets aside
// while it overlaps with this one. Calls of start and close must not overlap.
func (a *asideStores) start() {
	if a.stop != nil || a.journalDir == "" {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	a.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		a.rescan(ctx)
		for backoff.Sleep(ctx, rescanEvery) {
			a.rescan(ctx)
		}
	})
}

// rescan ignores failures of the disk, which a sink reports when it needs its store.
func (a *asideStores) rescan(ctx context.Context) {
	_ = a.root.run(ctx, func() error {
		dirs, err := os.ReadDir(a.root.dir)
		for _, dir := range dirs {
			if name, err := url.QueryUnescape(dir.Name()); err == nil && dir.IsDir() {
				a.of(strings.Replace(name, ".", ":", 1))
			}
		}
		return err
	})
	for _, s := range a.all() {
		_ = s.files.run(ctx, s.readNew)
	}
}

func (a *asideStores) close() {
	if a.stop != nil {
		a.stop()
	}
}
