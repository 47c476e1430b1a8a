package shortage

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

const (
	// closeTime is how long evicted connections may take to close.
	closeTime = 500 * time.Millisecond

	// After a search that finds nothing to evict, a Relief pauses for a multiple of the time that the search took.
	pauseFactor = 10
	maxPause    = 50 * time.Millisecond
)

// Batch returns how many connections to evict at once under a limit. A batch spreads the cost of the search.
func Batch(limit int) int { return min(limit/64+1, 64) }

// Relief paces evictions. Evicted connections take a moment to close, so a batch pays for as many arrivals before the
// next one goes. The zero value is ready, and safe for concurrent use.
type Relief struct {
	credit   atomic.Int64 // connections of the last batch that no arrival has used
	closedAt atomic.Int64 // mono.Time by which that batch has closed
	resumeAt atomic.Int64 // mono.Time
	evicting atomic.Bool
}

// Use counts an arrival that takes n connections or files.
func (r *Relief) Use(n int) { r.credit.Add(-int64(n)) }

// IsUnderWay reports whether connections may be about to close.
func (r *Relief) IsUnderWay() bool { return r.evicting.Load() || r.isClosing(mono.Now()) }

func (r *Relief) isClosing(now mono.Time) bool { return int64(now) < r.closedAt.Load() }

// Ask calls evict, unless the last batch still covers the arrivals. evict returns how many connections will close.
func (r *Relief) Ask(evict func() int) {
	if !r.evicting.CompareAndSwap(false, true) {
		return
	}
	defer r.evicting.Store(false)
	began := mono.Now()
	isCovered := r.credit.Load() > 0 && r.isClosing(began)
	if isCovered || int64(began) < r.resumeAt.Load() {
		return
	}
	n := evict()
	now := mono.Now()
	if n == 0 {
		r.resumeAt.Store(int64(now.Add(min(pauseFactor*now.Sub(began), maxPause))))
		return
	}
	r.credit.Store(int64(n))
	r.closedAt.Store(int64(now.Add(closeTime)))
}
