package outcome

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// batchSize is how many events are counted together. That keeps the tallies in the CPU's cache, and their lock rare.
const batchSize = 32

// A group's responses are overdue after at least leastTails times its 90th percentile, and at most mostTails times.
const (
	leastTails = 1.25
	mostTails  = 2
)

// recorder collects the events of the current step. It is safe for concurrent use.
type recorder struct {
	thinning
	batches []batch
	tails   atomic.Pointer[map[uint32]time.Duration] // usual 90th percentile by group

	mu      sync.Mutex
	tallies map[Place]*tally
}

type batch struct {
	mu     sync.Mutex
	events []Event
}

// Observe counts an event.
func (r *recorder) Observe(e *Event) {
	b := &r.batches[rand.IntN(len(r.batches))]
	b.mu.Lock()
	b.events = append(b.events, *e)
	if len(b.events) == batchSize {
		r.flush(b)
	}
	b.mu.Unlock()
}

// flush empties a batch whose mutex the caller holds.
func (r *recorder) flush(b *batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var t *tally
	for i := range b.events {
		e := &b.events[i]
		e.Weight = max(1, e.Weight)
		if i == 0 || e.Place != b.events[i-1].Place {
			t = entry(&r.tallies, e.Place)
			t.route = e.Route
		}
		t.giveUps.add(e)
		isCancellation := e.Kind == Departure && e.Wait < r.due(e)
		if e.Reason == Unanswered && (e.Wait >= floorWait || !isCancellation) {
			t.leavers.add(e)
		}
		if isCancellation {
			t.admitted.add(e.Address, e.Weight) // A cancellation says nothing about the application.
		} else {
			t.add(e)
		}
	}
	b.events = b.events[:0]
}

// due returns the wait after which a client that leaves was not just impatient. A group may be far slower or quicker
// than the rest of its route.
func (r *recorder) due(e *Event) time.Duration {
	tail, isKnown := (*r.tails.Load())[e.Group.ID]
	if !isKnown {
		return e.Due
	}
	earliest := time.Duration(leastTails * float64(tail))
	latest := max(time.Second, mostTails*tail)
	return min(max(e.Due, earliest), latest)
}

// take ends a step, and returns its events.
func (r *recorder) take() map[Place]*tally {
	for i := range r.slots {
		r.slots[i].Store(0)
	}
	for i := range r.batches {
		b := &r.batches[i]
		b.mu.Lock()
		r.flush(b)
		b.mu.Unlock()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.tallies
	r.tallies = nil
	return taken
}
