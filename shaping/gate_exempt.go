package shaping

import (
	"cmp"
	"slices"

	"weir/internal/base/mono"
)

// exemptRequests counts the requests that run beside an adaptive limit, because their routes have stayed prompt.
type exemptRequests struct {
	running   int
	hardLimit int // bound for those requests and the permits together
}

// hardLimit returns the lower of Limit and the estimator's maximum. The caller holds the tuner's mutex.
func (c *GateConfig) hardLimit() int {
	limit := cmp.Or(c.Limit, maxSeats)
	if e, ok := c.Estimator.(interface{ highest() int }); ok {
		limit = min(limit, e.highest())
	}
	return limit
}

// TryEnterExempt admits a request without a permit, if its route is exempt from the adaptive limit and the configured bounds
// leave room. The estimator still learns how the request ends. For other routes it takes no lock.
func (g *Gate) TryEnterExempt(route uint32) (Seat, bool) {
	if s := g.overload.Load(); s == nil || !slices.Contains(s.Exempt, route) {
		return Seat{}, false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	used, limit := g.usageLocked()
	room := g.exempt.hardLimit - max(limit, used)
	if g.lease != nil {
		room = g.lease.spare
	}
	if g.exempt.running >= room {
		return Seat{}, false
	}
	g.exempt.running++
	return Seat{gate: g, grantFacts: grantFacts{crowd: int32(used), exempt: true}}, true
}

// releaseExempt ends an exempt request, and returns the permits in use.
func (g *Gate) releaseExempt(now mono.Time) (used int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	used = g.used()
	g.exempt.running--
	g.limitLocked(g.clockLocked(now)) // The request may have kept the limit from rising.
	return used
}
