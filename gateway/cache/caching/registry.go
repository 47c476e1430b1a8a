// Package caching connects requests to the response cache of package cache. The cache is asked after the limits and before the pool,
// and sees a request as its endpoint would. The package sends nothing itself: a [Lookup] tells the pipeline what to do next.
package caching

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/gateway/cache"
	"weir/internal/config"
	"weir/internal/telemetry"
)

// Registry holds the stored responses across reloads, and what other gateways must be told to forget. It is safe for concurrent use.
type Registry struct {
	removed atomic.Pointer[[][]string] // see removedParams

	store atomic.Pointer[cache.Cache] // nil: no route has a cache

	gathering atomic.Bool
	untold    atomic.Uint64
	waiting   chan struct{} // holds one value while outdated has any

	mu       sync.Mutex
	size     int // of outdated, in bytes
	outdated map[cache.Purge]struct{}
}

// NewRegistry returns a registry without a store.
func NewRegistry() *Registry {
	return &Registry{waiting: make(chan struct{}, 1), outdated: map[cache.Purge]struct{}{}}
}

// Compile returns the store for conf: the one in force, a new one, or nil if no route needs one.
func (g *Registry) Compile(conf *config.Config) (*cache.Cache, error) {
	if !conf.Cache.Enabled || !slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Cache.Enabled }) {
		return nil, nil
	}
	if store := g.store.Load(); store != nil {
		return store, nil
	}
	return cache.New(cache.Options{MaxSize: int64(conf.Budgets().Cache)})
}

// Install puts the store that Compile returned in force.
func (g *Registry) Install(store *cache.Cache, conf *config.Config) {
	g.removed.Store(new(removedParams(conf)))
	g.store.Store(store)
	if store != nil {
		store.Resize(int64(conf.Budgets().Cache))
	}
}

// Stats returns the metrics of the store, if there is one.
func (g *Registry) Stats() (telemetry.CacheStats, bool) {
	c := g.store.Load()
	if c == nil {
		return telemetry.CacheStats{}, false
	}
	s := c.Stats()
	refused := map[string]int64{"purged": s.Voided}
	for f, n := range s.Refused {
		if f >= int(cache.Forbidden) {
			refused[strings.ReplaceAll(cache.Fate(f).String(), " ", "_")] = n
		}
	}
	return telemetry.CacheStats{Entries: s.Resources, Bytes: s.Bytes, MaxBytes: s.MaxBytes, Filling: s.Filling,
		Stored: s.Stored, Freshened: s.Freshened, Evicted: s.Evicted, Purged: s.Purged, Lent: s.Lent, Untold: int64(g.untold.Load()), Refused: refused}, true
}

// Outdated starts to gather the URLs that unsafe requests change (RFC 9111, section 4.4). The channel is ready when TakeOutdated has some.
func (g *Registry) Outdated() <-chan struct{} {
	g.gathering.Store(true)
	return g.waiting
}

// TakeOutdated returns the gathered purges as frames for HearPurge, each of little more than MaxPurge bytes.
func (g *Registry) TakeOutdated() (frames [][]byte) {
	g.mu.Lock()
	taken := g.outdated
	g.outdated, g.size = map[cache.Purge]struct{}{}, 0
	g.mu.Unlock()

	// Sorted, so that the same purges always make the same frames.
	for _, p := range slices.SortedFunc(maps.Keys(taken), func(a, b cache.Purge) int { return strings.Compare(a.Value, b.Value) }) {
		if n := len(frames); n == 0 || len(frames[n-1])+len(p.Value) > MaxPurge {
			frames = append(frames, nil)
		}
		frames[len(frames)-1] = p.Append(frames[len(frames)-1])
	}
	return frames
}

const (
	maxOutdated   = 32 << 10 // bytes that may wait to be told, as clients decide how many there are. The rest is only counted
	purgeOverhead = 4        // bytes of a purge beside its value
)

// gather notes purges for the other gateways. A URL that is too long for a frame is purged by its prefix.
func (g *Registry) gather(purges []cache.Purge) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range purges {
		if len(p.Value) > MaxPurge {
			p = cache.Purge{Kind: cache.PurgePrefix, Value: p.Value[:MaxPurge]}
		}
		switch _, twice := g.outdated[p]; {
		case twice:
		case g.size+len(p.Value)+purgeOverhead > maxOutdated:
			g.untold.Add(1)
		default:
			g.outdated[p], g.size = struct{}{}, g.size+len(p.Value)+purgeOverhead
		}
	}
	select {
	case g.waiting <- struct{}{}:
	default:
	}
}
