// Package skips finds out whether a policy is skipped for most requests, because they lack one of its dimensions.
package skips

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// The recent requests span at least this much time and this many requests, so a quiet route is judged too.
const (
	minPeriod   = time.Minute
	minRequests = 10
)

// Counter counts the requests that skip one policy. It takes no lock. After Start, it is safe for concurrent use.
type Counter struct {
	skipped atomic.Uint64
	lacking atomic.Int64
	recent  atomic.Pointer[periods]
}

// periods holds the starts of the previous period and of the current one. The requests of both are recent.
type periods struct{ previous, current reading }

type reading struct {
	at               mono.Time
	skipped, applied uint64
}

// Start begins the count. applied is how many requests the policy has judged so far, under any configuration.
func (c *Counter) Start(applied uint64, now mono.Time) {
	first := reading{at: now, applied: applied}
	c.recent.Store(&periods{first, first})
}

// Skip counts a request that lacks a dimension. It does not allocate.
func (c *Counter) Skip(dimension int) {
	c.skipped.Add(1)
	if c.lacking.Load() != int64(dimension) {
		c.lacking.Store(int64(dimension))
	}
}

// Mostly reports whether over half of the recent requests were skipped, and which dimension the last of them lacked. Only its
// calls end a period, so it must be called several times a minute.
func (c *Counter) Mostly(applied uint64, now mono.Time) (dimension int, ok bool) {
	recent := c.recent.Load()
	if recent == nil || applied < recent.current.applied { // another caller has read a later count
		return 0, false
	}
	latest := reading{at: now, skipped: c.skipped.Load(), applied: applied}
	if now.Sub(recent.current.at) >= minPeriod && latest.requests()-recent.current.requests() >= minRequests {
		next := &periods{recent.current, latest}
		c.recent.CompareAndSwap(recent, next)
		recent = next
	}
	requests := latest.requests() - recent.previous.requests()
	skipped := latest.skipped - recent.previous.skipped
	return int(c.lacking.Load()), requests >= minRequests && 2*skipped > requests
}

func (r reading) requests() uint64 { return r.skipped + r.applied }
