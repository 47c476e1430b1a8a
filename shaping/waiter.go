package shaping

import (
	"time"

	"weir/internal/base/mono"
)

// Client is the sender of a waiting request.
type Client interface {
	// Gone reports whether the client has disconnected. The waiting goroutine calls it without a lock.
	Gone() bool
}

// pollEvery is how often a client is asked whether it is gone while its request waits.
const pollEvery = 50 * time.Millisecond

// waiter is a request that waits. All but answer and the timers is the gate mutex's.
type waiter struct {
	band     Band
	weight   uint64
	id       uint64 // of its flow
	flow     *flow  // nil: it waits no more
	arrived  mono.Time
	deadline mono.Time // end of its longest wait; see Gate.dueLocked
	links    [3]link
	number   uint64  // under a Lease; 0 otherwise
	called   bool    // it has left the queue, and waits in the Lease's list for a seat
	ticket   *Ticket // only in a Dispatcher, where answer and the timers are nil

	shortDeadline mono.Time // end of its wait while the queue has the short wait
	extended      bool      // whether it has outlasted shortDeadline
	client        uint64    // see Ask.ClientID
	impatience    Impatience
	origin        any    // see Ask.Origin
	request       uint64 // see Ask.Request
	begun         bool   // see Ask.Begun
	grantFacts

	answer chan Refusal // 1 slot; sent to under the mutex, once for every wait
	timer  *time.Timer  // runs out at the deadline
	poll   *time.Timer
}

func (w *waiter) class() Class { return Class{Band: w.band, Weight: uint16(w.weight), Flow: w.id} }

// newWaiter returns one that can be used again after its answer has been received.
func newWaiter() any {
	w := &waiter{answer: make(chan Refusal, 1), timer: time.NewTimer(time.Hour), poll: time.NewTimer(time.Hour)}
	w.timer.Stop()
	w.poll.Stop()
	return w
}

// A waiter is in up to three lists at once. The first two are in the order of arrival.
const (
	byFlow  = iota // of its flow
	byLane         // of its band
	byBegun        // of the calls in its band whose requests have begun
)

type link struct{ prev, next *waiter }

// list is doubly linked, through the links named by at. All is O(1).
type list struct {
	head, tail *waiter
	at         int
}

func (l *list) push(w *waiter) {
	w.links[l.at] = link{prev: l.tail}
	if l.tail == nil {
		l.head = w
	} else {
		l.tail.links[l.at].next = w
	}
	l.tail = w
}

func (l *list) remove(w *waiter) {
	n := w.links[l.at]
	if n.prev == nil {
		l.head = n.next
	} else {
		n.prev.links[l.at].next = n.next
	}
	if n.next == nil {
		l.tail = n.prev
	} else {
		n.next.links[l.at].prev = n.prev
	}
	w.links[l.at] = link{}
}

// Band is a request's priority. Higher bands are served first.
type Band uint8

const (
	Critical Band = iota // the highest
	High
	Normal
	Low
	Bands = 4
)

// Class is a request's flow and priority.
type Class struct {
	Band   Band
	Weight uint16 // relative to other flows in the band; 0 means 1
	Flow   uint64 // a hash that tells flows apart
}

func (c Class) weight() uint64 { return uint64(max(1, c.Weight)) }

// Refusal says why there was no seat.
type Refusal uint8

const (
	OK           Refusal = iota // a seat was granted
	QueueFull                   // the queue was full, and no request could be displaced
	QueueTimeout                // none came free in time
	TooLate                     // none would have come free in time: refused at once
	Displaced                   // pushed out of a full queue by a higher band or a shorter flow
	Gone                        // its client was gone before a seat came free
	Refusals     = 6
)

// Evicted is the answer after [Gate.Evict]. The gate has not caused it, so it is not among the counted Refusals.
const Evicted Refusal = Refusals

var refusals = [...]string{"ok", "queue_full", "queue_timeout", "too_late", "displaced", "gone", "evicted"}

// String returns the name used in metrics and logs.
func (r Refusal) String() string { return refusals[r] }
