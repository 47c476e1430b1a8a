package shaping

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// LeaseQueue is how many requests may wait under a Lease for the dispatcher's answer, even if the gate's queue is shorter.
const LeaseQueue = 1024

// refusalLasts is how long a Lease repeats the dispatcher's refusal of a flow.
const refusalLasts = 50 * time.Millisecond

// Lease runs a gate on seats that it shares with other gates. Its holder sets the number of seats, passes the gate's queue on to a
// [Dispatcher], and brings back the calls. Free seats are taken as cheaply as without it. Safe for concurrent use.
type Lease struct {
	gate    *Gate
	wake    func()
	urgency atomic.Uint32

	// The gate's mutex guards the rest.
	terms    Terms
	spare    int                // see SetOverload
	last     uint64             // the number of the latest request
	waiters  map[uint64]*waiter // by number
	called   list
	activity Activity
	refusals map[Class]repeatedRefusal
}

// Terms say how a leased gate grants seats.
type Terms struct {
	Seats     int
	Ordered   bool          // only called requests get seats; otherwise they go first, and the gate's own order follows
	LeastWait time.Duration // requests may wait this long for an answer, even if the gate's MaxWait is shorter
}

// Activity is what a leased gate has done since the last Read.
type Activity struct {
	Running int       // seats in use
	Waiting int       // requests without a seat
	Started int       // seats granted after a wait
	Arrived []Arrival // requests that began to wait
	Ended   []uint64  // numbers of those that got a seat or left
}

// Arrival is a request that waits at a leased gate.
type Arrival struct {
	Number uint64
	Class
	Wait  time.Duration // what was left at Read
	Begun bool          // see Ask.Begun
}

// Urgency says how soon the dispatcher should learn a gate's Activity.
type Urgency uint8

// The urgencies.
const (
	Unchanged Urgency = iota // only seats that were free have been taken or released
	Soon
	Now // a seat is idle, or the dispatcher doesn't know that requests wait here
)

// repeatedRefusal lets a gate refuse a flood by itself.
type repeatedRefusal struct {
	refusal Refusal
	length  int // of the flow at this gate
	until   mono.Time
}

// Lease takes the gate's seats away until SetTerms grants some. Requests keep their seats and their places. wake is called
// under the gate's mutex whenever Urgency rises, so it must only take note. The gate must not have a lease already.
// An Estimator that Reshape sets meanwhile gets all observations unchanged, to pass them on to the dispatcher.
// It must be safe for concurrent use.
func (g *Gate) Lease(wake func(), now mono.Time) *Lease {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lease != nil {
		panic("BUG: shaping: the gate has a lease already")
	}
	l := &Lease{gate: g, wake: wake, waiters: map[uint64]*waiter{}, refusals: map[Class]repeatedRefusal{}}
	g.lease = l
	g.limitLocked(g.clockLocked(now))
	for b := range g.queue.lanes {
		for w := g.queue.lanes[b].line.head; w != nil; w = w.links[byLane].next {
			l.arriveLocked(w)
		}
	}
	return l
}

// End gives the gate its own seats back. The lease must not be used afterwards.
func (l *Lease) End(now mono.Time) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	l.requeueLocked()
	g.lease = nil
	g.choice.byFleet = ShortWait{}
	g.overload.Store(nil)
	g.limitLocked(g.clockLocked(now))
}

// SetTerms applies t. Seats in use stay counted, even above t.Seats.
func (l *Lease) SetTerms(t Terms, now mono.Time) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	t.Seats = min(t.Seats, maxSeats)
	l.terms = t
	now = g.clockLocked(now)
	if t.Ordered {
		g.word.Or(uint64(waiting))
		g.collectSeatsLocked()
	}
	g.limitLocked(now)
}

// Call gives the next free seats to the requests with these numbers, in order. It skips those that wait no more.
func (l *Lease) Call(numbers []uint64, now mono.Time) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	for _, number := range numbers {
		if w := l.waiters[number]; w != nil && !w.called {
			g.promoteSiblingsLocked(w, numbers)
			g.queue.remove(w)
			w.called = true
			l.called.push(w)
		}
	}
	g.grantLocked(now)
}

// Refuse refuses the request with that number, if it still waits. For a moment, the gate then refuses the requests that would make
// its flow as long again.
func (l *Lease) Refuse(number uint64, r Refusal, now mono.Time) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	w := l.waiters[number]
	if w == nil || w.called {
		return
	}
	now = g.clockLocked(now)
	ownDeadline := w.deadline.Sub(w.arrived) < g.waitLocked(l.waitLocked()) // it says nothing about other requests
	if r == QueueFull || r == TooLate && !ownDeadline {
		if len(l.refusals) >= LeaseQueue {
			clear(l.refusals)
		}
		l.refusals[w.class()] = repeatedRefusal{refusal: r, length: w.flow.length - 1, until: now.Add(refusalLasts)}
	}
	g.refuseLocked(w, r)
	g.restLocked()
}

// Urgency says how soon Read should be called. It takes no lock.
func (l *Lease) Urgency() Urgency { return Urgency(l.urgency.Load()) }

// Running returns the seats in use. It takes no lock.
func (l *Lease) Running() int { return l.gate.used() }

// Read exchanges a for the activity since the last call, and reuses its memory.
func (l *Lease) Read(a *Activity, now mono.Time) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	l.urgency.Store(uint32(Unchanged))
	*a, l.activity = l.activity, Activity{Arrived: a.Arrived[:0], Ended: a.Ended[:0]}
	a.Running = l.Running()
	a.Waiting = len(l.waiters)
	waiting := a.Arrived[:0]
	for _, arrival := range a.Arrived {
		if w := l.waiters[arrival.Number]; w != nil {
			arrival.Wait = max(0, g.dueLocked(w).Sub(now))
			waiting = append(waiting, arrival)
		}
	}
	a.Arrived = waiting
}

// Restart forgets all calls, and makes the next Read report every waiting request. It is for a new dispatcher.
func (l *Lease) Restart() {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	l.requeueLocked()
	l.activity = Activity{}
	g.choice.byFleet = ShortWait{}
	for b := range g.queue.lanes {
		for w := g.queue.lanes[b].line.head; w != nil; w = w.links[byLane].next {
			l.activity.Arrived = append(l.activity.Arrived, Arrival{Number: w.number, Class: w.class(), Begun: w.begun})
		}
	}
}

// Holders adds the seats of each flow to seats. Only a gate that shares time knows them. Any other gate adds its
// CriticalPermits as one flow.
func (l *Lease) Holders(seats map[Class]int) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.queue.time == nil {
		if n := g.CriticalPermits(); n > 0 {
			seats[Class{Band: Critical, Weight: 1}] += n
		}
		return
	}
	if u := g.uncharged.Load(); u != nil {
		u.addTo(seats)
	}
	for _, f := range g.queue.time.holders {
		seats[Class{Band: f.band, Weight: uint16(f.weight), Flow: f.id}] += f.running
	}
}

// requeueLocked puts the called requests back into the queue. They are the oldest, so the others have to queue behind them again.
func (l *Lease) requeueLocked() {
	if l.called.head == nil {
		return
	}
	l.called = list{}
	numbers := slices.Sorted(maps.Keys(l.waiters))
	for _, number := range numbers {
		if w := l.waiters[number]; !w.called {
			l.gate.queue.remove(w)
		}
	}
	for _, number := range numbers {
		w := l.waiters[number]
		w.called = false
		l.gate.queue.push(w)
	}
}

func (l *Lease) waitLocked() time.Duration {
	if l.gate.config.MaxLength == 0 {
		return l.terms.LeastWait
	}
	return max(l.gate.config.MaxWait, l.terms.LeastWait)
}

func (l *Lease) repeatRefusalLocked(c Class) Refusal {
	c.Weight = uint16(c.weight())
	last, refused := l.refusals[c]
	if !refused || l.gate.now >= last.until {
		return OK
	}
	if f := l.gate.queue.lanes[c.Band].flows[c.Flow]; f == nil || f.length < max(1, last.length) {
		return OK
	}
	return last.refusal
}

func (l *Lease) raiseLocked(u Urgency) {
	if u > l.Urgency() {
		l.urgency.Store(uint32(u))
		l.wake()
	}
}

// The gate calls the following methods, also on a nil Lease.

// guardsLocked reports whether requests must take the gate's mutex, though its queue is empty.
func (l *Lease) guardsLocked() bool { return l != nil && (l.terms.Ordered || l.called.head != nil) }

func (l *Lease) arriveLocked(w *waiter) {
	if l == nil {
		return
	}
	l.last++
	w.number = l.last
	l.waiters[w.number] = w
	l.activity.Arrived = append(l.activity.Arrived, Arrival{Number: w.number, Class: w.class(), Begun: w.begun})
	if len(l.waiters) == 1 {
		l.raiseLocked(Now)
	}
	l.raiseLocked(Soon)
}

func (l *Lease) startLocked(w *waiter) {
	if l != nil {
		l.activity.Started++
		l.departLocked(w)
	}
}

func (l *Lease) departLocked(w *waiter) {
	if l == nil {
		return
	}
	if w.called {
		l.called.remove(w)
		w.called = false
	}
	delete(l.waiters, w.number)
	l.activity.Ended = append(l.activity.Ended, w.number)
	l.raiseLocked(Soon)
}

// releasedLocked follows a release under the mutex. used is how many seats were in use before it.
func (l *Lease) releasedLocked(used int) {
	if l != nil && l.terms.Ordered && l.Running() < used {
		l.raiseLocked(Now)
	}
}
