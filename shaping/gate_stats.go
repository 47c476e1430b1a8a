package shaping

import (
	"time"

	"weir/internal/base/mono"
)

// GateStats holds a gate's state and counters.
type GateStats struct {
	Limit     int                     // in force; 0 is none
	HardLimit int                     // as configured; 0 is none
	InFlight  int                     // seats in use
	Waiting   int                     // in the queue
	Depth     [Bands]int              // the same, by band
	MaxLength int                     // how many may wait
	Flows     int                     // waiting flows, counted once per band
	Waited    uint64                  // seats given after a wait
	Refused   [Refusals][Bands]uint64 // by reason and band; none under OK
	Strays    uint64                  // refusals that show no overload: stray departures, and calls for one impatient client or page
	Delay     time.Duration           // see Gate.Delay
}

// Of returns how many were refused because of r, in all bands.
func (s *GateStats) Of(r Refusal) uint64 {
	n := uint64(0)
	for _, m := range s.Refused[r] {
		n += m
	}
	return n
}

// Stats returns a snapshot. Its Delay is as of the latest time passed to the gate.
func (g *Gate) Stats() GateStats {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := gateState(g.word.Load())
	s := GateStats{
		Limit:     w.limit(),
		HardLimit: g.config.Limit,
		InFlight:  w.used(),
		Waiting:   g.queue.length,
		Depth:     g.queue.depth(),
		MaxLength: g.config.MaxLength,
		Flows:     g.queue.flows(),
		Waited:    g.waited,
		Refused:   g.refused,
		Strays:    g.strays,
		Delay:     g.delayLocked(g.now),
	}
	if g.lease != nil {
		for w := g.lease.called.head; w != nil; w = w.links[byFlow].next {
			s.Waiting++
			s.Depth[w.band]++
		}
	}
	if s.Limit == maxSeats {
		s.Limit = 0
	}
	return s
}

// Delay returns the standing queue delay of CoDel (RFC 8289): the shortest wait for a seat in the last 100 to 200 ms. It is 0 if
// the queue was ever empty in that time, so bursts don't count. If no seat was granted, it is the age of the next request. It takes
// no lock if the queue is empty.
func (g *Gate) Delay(now mono.Time) time.Duration {
	if gateState(g.word.Load())&waiting == 0 {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.delayLocked(now)
}

func (g *Gate) delayLocked(now mono.Time) time.Duration {
	now = g.clockLocked(now)
	next, _ := g.queue.next(now, g.config.Aging)
	if next == nil {
		return 0
	}
	if d, ok := g.delay.least(now); ok {
		return d
	}
	return now.Sub(next.arrived)
}

// Forecast is the result of Peek.
type Forecast struct {
	Refusal  Refusal       // QueueFull or TooLate if it would be refused at once
	AtOnce   bool          // it would have a seat without waiting
	Position int           // minimum number of requests served first, if the queue does not change
	Wait     time.Duration // at the recent service rate; negative if unknown
}

// Peek forecasts the fate of a request of class c without a deadline. It has no effect.
func (g *Gate) Peek(c Class, now mono.Time) Forecast {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := gateState(g.word.Load())
	if g.hasRoomLocked(w, c.Band) {
		return Forecast{AtOnce: true}
	}
	f := Forecast{Wait: -1}
	g.clockLocked(now)
	_, wait := g.boundsLocked()
	_, f.Refusal = g.placeLocked(c, false, g.waitLocked(wait))
	f.Position = g.queue.ahead(c, g.config.Aging, g.queue.length)
	if g.knowsPaceLocked(c.Band) {
		f.Wait, _ = g.pace.expect(f.Position+1, w.limit())
	}
	return f
}

// Crowds reports whether c's flow is at least half as long, by weight, as the longest in its band. It takes no lock if the queue is
// empty.
func (g *Gate) Crowds(c Class) bool {
	if gateState(g.word.Load())&waiting == 0 {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	l := &g.queue.lanes[c.Band]
	f := l.flows[c.Flow]
	if f == nil || f.length == 0 {
		return false
	}
	return l.crowds(f)
}

// crowds reports whether f, which waits, is at least half as long for its weight as the longest flow.
func (l *lane) crowds(f *flow) bool {
	most := l.longest.top()
	return 2*uint64(f.length)*most.weight >= uint64(most.length)*f.weight
}
