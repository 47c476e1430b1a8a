package limiter

import (
	"time"

	"weir/internal/base/mono"
)

// While no limit is shared by gossip, regular frames only show who is heard. A node then rests: it sends fewer of them, and
// each says how long the pause until the next one is.

const (
	restPerPeer  = 150 * time.Millisecond
	shortestRest = 500 * time.Millisecond // A small fleet would save too little.
	longestRest  = 3 * time.Second
	restUnit     = 50 * time.Millisecond // of the pause in a frame
	restAfter    = 5 * time.Second       // without a change of the members, or of who is heard
)

// Rests reports whether the last regular frame has announced a pause.
func (f *Fleet) Rests() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rest > 0
}

// restFor returns the pause after a regular frame, or 0 if the node can't rest.
func (f *Fleet) restFor(now mono.Time) time.Duration {
	v := f.view()
	isSteady := v.fresh == v.n && v.n == f.live() && v.keep == 1 && now.Sub(f.recounted) >= restAfter
	if !isSteady || len(f.cells) > 0 {
		return 0
	}
	for _, l := range f.limiters {
		if l.count == nil && l.owned.Load() == nil {
			return 0
		}
	}
	if pause := min(time.Duration(max(1, v.n-1))*restPerPeer, longestRest); pause > max(f.interval, shortestRest) {
		return pause
	}
	return 0
}
