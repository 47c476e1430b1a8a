package shaping

import (
	"cmp"
	"slices"
)

// This file lets the calls of a request that has begun go ahead of the others in their band. See Ask.Begun.

// siblingReach is how many waiters behind a served call are searched for calls of the same request. Calls that a service makes
// at the same time are close together in their flow.
const siblingReach = 64

// promoteSiblingsLocked marks the waiting calls of w's request as begun. w is about to leave the queue for a seat, and so are
// the requests with the numbers in called.
func (g *Gate) promoteSiblingsLocked(w *waiter, called []uint64) {
	if w.request == 0 || w.begun {
		return
	}
	other := w.links[byFlow].next
	for range siblingReach {
		if other == nil {
			return
		}
		if other.request == w.request && !other.begun && !slices.Contains(called, other.number) {
			other.begun = true
			g.queue.lanes[other.band].begun.push(other)
			g.lease.departLocked(other) // The dispatcher learns of the change through a new ticket.
			g.lease.arriveLocked(other)
		}
		other = other.links[byFlow].next
	}
}

// victimFor is victim, except within a band. There, calls that have begun keep their places, and always displace another request.
func (q *fairQueue) victimFor(c Class, begun bool) *waiter {
	l := &q.lanes[c.Band]
	w := q.victim(c)
	if w != nil && w.band != c.Band {
		return w
	}
	if !begun || l.length == 0 {
		return newestUnbegun(w, byFlow)
	}
	return cmp.Or(newestUnbegun(l.longest.top().line.tail, byFlow), newestUnbegun(l.line.tail, byLane))
}

// newestUnbegun returns the last waiter up to w in a list that has not begun, or nil.
func newestUnbegun(w *waiter, in int) *waiter {
	for w != nil && w.begun {
		w = w.links[in].prev
	}
	return w
}
