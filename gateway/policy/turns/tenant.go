package turns

import (
	"container/list"
	"time"

	"weir/internal/base/mono"
)

const (
	// strayLeavers is how many more of a tenant's waiters may give up than stay, before its newest request goes first.
	strayLeavers = 4
	// noticeLag is how long a client's departure may go unnoticed.
	noticeLag = 200 * time.Millisecond
)

// tenant is a flow in one band of a line.
type tenant struct {
	flow    uint64
	weight  float64
	start   float64   // virtual time of its next request
	rank    uint64    // tie-breaker: lower for the tenant that has had its start for longer
	waiters list.List // of *Waiter, the oldest first
	units   int64     // sum over its waiters

	accuracy accuracy

	byStart, byBacklog int           // positions in the band's rankings
	idle               *list.Element // place in the band's idle list, or nil

	leavers int           // waiters that have given up, less those that have stayed
	timeout time.Duration // moving average of the time after which they gave up
	leftAt  mono.Time     // time of the last departure
}

func (t *tenant) backlog() float64 { return float64(t.units) / t.weight }

// isGivingUp reports whether most of the tenant's waiters leave before their response.
func (t *tenant) isGivingUp(now mono.Time) bool {
	isRecent := now.Sub(t.leftAt) < 2*t.timeout+time.Second
	return isRecent && t.leavers > strayLeavers && 2*t.leavers >= t.waiters.Len()
}

// expectsToLose reports whether w's client will probably give up. One that has outlasted those that did is more patient.
func (t *tenant) expectsToLose(w *Waiter, now mono.Time) bool {
	return t.isGivingUp(now) && now.Sub(w.Arrived) <= t.timeout+noticeLag
}

// next returns the waiter that the tenant's next turn goes to. There must be one.
func (t *tenant) next(now mono.Time) *Waiter {
	if oldest := waiterAt(t.waiters.Front()); !t.expectsToLose(oldest, now) {
		return oldest
	}
	return waiterAt(t.waiters.Back())
}

// noteLeaver counts a client that has given up so long after its arrival.
func (t *tenant) noteLeaver(after time.Duration, now mono.Time) {
	if now.Sub(t.leftAt) > 2*max(t.timeout, after)+time.Second {
		t.leavers = 0
	}
	if t.leavers == 0 {
		t.timeout = after
	}
	t.timeout += (after - t.timeout) / 8
	t.leavers = min(t.leavers+1, max(4*strayLeavers, t.waiters.Len()))
	t.leftAt = now
}

// noteStayer counts a client that has stayed for so long. A prompt response says nothing about its patience.
func (t *tenant) noteStayer(after time.Duration) {
	if after >= t.timeout/2 {
		t.leavers = max(0, t.leavers-1)
	}
}

func waiterAt(e *list.Element) *Waiter { return e.Value.(*Waiter) }

// insertByArrival adds w to a list of waiters. It takes constant time for a newcomer, and little for one that returns to the front.
func insertByArrival(l *list.List, w *Waiter) *list.Element {
	if last := l.Back(); last == nil || waiterAt(last).number < w.number {
		return l.PushBack(w)
	}
	later := l.Front()
	for waiterAt(later).number < w.number {
		later = later.Next()
	}
	return l.InsertBefore(w, later)
}
