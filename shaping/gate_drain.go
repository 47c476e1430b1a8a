package shaping

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file estimates how long the queue needs, also before it has stood long enough to have a service rate.

const (
	fastResponse   = 4 * time.Millisecond // Shorter response times are not recorded.
	responseMemory = 8                    // responses in the moving average
)

// responseTime is the moving average of the upstream's response times. Concurrent updates may be lost.
type responseTime struct{ mean atomic.Int64 }

func (r *responseTime) get() time.Duration {
	if mean := time.Duration(r.mean.Load()); mean >= fastResponse {
		return mean
	}
	return 0
}

func (r *responseTime) add(d time.Duration) {
	switch mean := r.get(); {
	case mean > 0:
		r.mean.Store(int64(mean + (d-mean)/responseMemory))
	case d >= fastResponse: // A fast upstream is spared the write. Its queue has a service rate after 100 ms.
		r.mean.Store(int64(d))
	}
}

// ResponseTime returns the upstream's recent mean response time, or 0 if that is unknown or below 4 ms. It takes no lock.
func (g *Gate) ResponseTime() time.Duration { return g.response.get() }

// FleetQueue is what a leased gate knows of the queue that it shares.
type FleetQueue struct {
	Limit int
	Depth [Bands]int
	Hold  time.Duration // see Dispatcher.HoldTime
}

// DrainTime returns how long the queue needs until a new request of band b would get a permit, if no others came. It is 0 if
// nothing is known. fleet is the zero value unless the gate is leased.
func (g *Gate) DrainTime(b Band, fleet FleetQueue, now mono.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	_, limit := g.usageLocked()
	hold := g.holdTimeLocked()
	if fleet.Limit > 0 {
		limit = fleet.Limit
		hold = max(fleet.Hold, g.response.get())
	}
	inFleet := 0
	for _, depth := range fleet.Depth[:b+1] {
		inFleet += depth
	}
	ahead := max(inFleet, g.queue.upTo(b))
	drain := float64(hold) * float64(ahead+1) / float64(max(1, limit))

	// However long the queue is, its requests have left after its wait, and a permit is free after one hold time.
	return time.Duration(min(drain, float64(max(g.waitLocked(g.config.MaxWait), hold))))
}

// holdTimeLocked estimates for how long a request holds its permit.
func (g *Gate) holdTimeLocked() time.Duration {
	if g.queue.length == 0 {
		return g.response.get()
	}
	p := &g.pace
	hold := g.response.get()
	if p.per > 0 {
		hold = p.per * time.Duration(p.limit)
	}

	// Requests that have not ended are in neither figure. Since the spell began, each permit has had only so many holders.
	_, limit := g.usageLocked()
	holders := 1 + float64(p.grants)/float64(max(1, limit))
	return max(hold, time.Duration(float64(g.now.Sub(p.since))/holders))
}

// HoldTime estimates for how long a request holds its permit. It is 0 while no request waits.
func (d Dispatcher) HoldTime() time.Duration {
	d.Gate.mu.Lock()
	defer d.Gate.mu.Unlock()
	return d.Gate.holdTimeLocked()
}

// ExpectedWait returns how long a new request of class c would wait at the recent service rate. It is 0 if no request is ahead
// of it, or if the rate is not known.
func (d Dispatcher) ExpectedWait(c Class) time.Duration {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.knowsPaceLocked(c.Band) {
		return 0
	}
	ahead := g.queue.ahead(c, g.config.Aging, scan)
	if ahead == 0 {
		return 0
	}
	wait, _ := g.pace.expect(ahead+1, d.Limit())
	return wait
}
