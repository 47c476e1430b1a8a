package shaping

import (
	"cmp"
	"time"

	"weir/internal/base/mono"
)

// Dispatcher puts the requests that wait at several leased gates into one order, and finds the limit that the gates share. It is a
// gate's queue and estimator without its seats: the caller takes requests out with Next, and counts the seats itself.
type Dispatcher struct {
	// Gate takes settings and forecasts, and gives the limit and the queue's statistics. No request may enter it.
	Gate *Gate
}

// Ticket is a request's place in a Dispatcher. The zero value waits nowhere. It must not be copied.
type Ticket struct {
	Owner any  // for the caller
	Begun bool // see Ask.Begun

	waiter waiter
}

// NewDispatcher returns a dispatcher with an empty queue. It panics like NewGate.
func NewDispatcher(c GateConfig) Dispatcher {
	g := NewGate(c)
	g.dispatched = true
	g.word.Or(uint64(waiting))
	return Dispatcher{Gate: g}
}

// Limit returns the number of seats. It takes no lock.
func (d Dispatcher) Limit() int { return gateState(d.Gate.word.Load()).limit() }

// Waiting returns the length of the queue.
func (d Dispatcher) Waiting() int {
	d.Gate.mu.Lock()
	defer d.Gate.mu.Unlock()
	return d.Gate.queue.length
}

// Add queues a request for at most wait, or refuses it as a gate would. It may displace another one.
func (d Dispatcher) Add(t *Ticket, c Class, wait time.Duration, now mono.Time) (displaced *Ticket, r Refusal) {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	victim, r := g.placeLocked(c, t.Begun, wait)
	if r != OK {
		return nil, r
	}
	t.waiter.ticket = t
	t.waiter.begun = t.Begun
	g.pushLocked(&t.waiter, c, wait, victim)
	if victim != nil {
		displaced = victim.ticket
	}
	return displaced, OK
}

// Remove takes t out of the queue, if it is there.
func (d Dispatcher) Remove(t *Ticket, now mono.Time) {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.waiter.flow != nil {
		g.clockLocked(now)
		g.queue.remove(&t.waiter)
		g.restLocked()
	}
}

// Next calls the request that is to get the next seat, or returns nil if none waits. It drops requests whose wait is over.
// The request will start in about lead. EndCall must follow once it has a seat or has left.
func (d Dispatcher) Next(lead time.Duration, now mono.Time) *Ticket {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.restLocked()
	now = g.clockLocked(now)
	g.queue.lead = lead
	for {
		w, open := g.nextLocked(now)
		switch {
		case w == nil:
			return nil
		case g.dueLocked(w) <= now:
			g.queue.remove(w)
		default:
			g.queue.hold(w.class(), 1, 0)
			g.serveLocked(w, open, d.Limit())
			return w.ticket
		}
	}
}

// EndCall ends a call of a request of class c.
func (d Dispatcher) EndCall(c Class, now mono.Time) { d.hold(c, -1, 0, now) }

// Hold says that c's flow holds n more seats, or fewer if n is negative. It matters only if flows share time.
func (d Dispatcher) Hold(c Class, n int, now mono.Time) { d.hold(c, 0, n, now) }

func (d Dispatcher) hold(c Class, calls, running int, now mono.Time) {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	g.queue.hold(c, calls, running)
}

// Observe tells the estimator of so many requests like o that have ended at the gates.
func (d Dispatcher) Observe(o Observation, requests int) {
	t := d.Gate.tuner.Load()
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for range requests {
		d.Gate.observeLocked(t, o)
	}
}

// Tick is Gate.Tick. full says that requests wait while all permits are in use.
func (d Dispatcher) Tick(full bool, now mono.Time) { d.Gate.tick(full, now) }

// Crowding returns the flows for which Gate.Crowds is true. Of a band with more than most such flows, it lists most and sets many.
func (d Dispatcher) Crowding(most int) (flows [Bands][]uint64, many [Bands]bool) {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	for b := range g.queue.lanes {
		l := &g.queue.lanes[b]
		for _, f := range l.longest.flows {
			if !l.crowds(f) {
				continue
			}
			if len(flows[b]) == most {
				many[b] = true
				break
			}
			flows[b] = append(flows[b], f.id)
		}
	}
	return flows, many
}

// Pace returns the time between two calls while requests wait, or 0 if it is not known.
func (d Dispatcher) Pace() time.Duration {
	d.Gate.mu.Lock()
	defer d.Gate.mu.Unlock()
	each, _ := d.Gate.pace.expect(1, d.Limit())
	return each
}

// Learned returns what the estimator has found out, or the zero value if there is none.
func (d Dispatcher) Learned(now mono.Time) (l Learned) {
	d.Gate.withTuner(func(t *tuner) {
		if t.control != nil {
			l.Seats, l.Needed = t.control.Size()
			l.Settled = l.Needed
			l.Baseline = t.control.Usual()
		}
		l.Ceiling = t.ceiling.seats
		if t.ceiling.phase != ceilingHolds {
			l.Ceiling = t.ceiling.former
		}
		l.Seats = cmp.Or(l.Seats, float64(l.Ceiling))
	}, now)
	return l
}

// Adopt makes a new estimator go on from l, within its own bounds.
func (d Dispatcher) Adopt(l Learned, now mono.Time) {
	d.Gate.withTuner(func(t *tuner) {
		if t.control != nil && l.Seats >= 1 {
			t.control.Adopt(l.Seats, l.Needed, now)
		}
		if l.Ceiling > 0 {
			t.ceiling = ceiling{window: refusalWindow{start: now}, refusedAt: now, raiseWait: firstRaise}
			t.ceiling.hold(l.Ceiling, now)
		}
	}, now)
}
