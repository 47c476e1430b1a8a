// Package preempt cancels running requests for more important ones.
//
// A [List] holds the preemptible requests of one pool, from the moment they have an endpoint until their response begins. A later
// cancellation could not be answered with a 503. The list picks the newest request of the lowest priority, because that one
// loses the least work. Nothing here allocates, and an empty list takes no lock.
package preempt

import (
	"sync"
	"sync/atomic"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/shaping"
)

// List holds the requests that may be cancelled. The zero value is empty. It is safe for concurrent use.
type List struct {
	lengths [shaping.Bands]atomic.Int64 // changed under mu

	mu     sync.Mutex
	newest [shaping.Bands]*Request
}

// Attempt describes an attempt that may be cancelled. Its owner must not use the permit or the lease between Add and End.
type Attempt struct {
	Band   shaping.Band
	Begun  mono.Time
	Permit *shaping.Seat
	Lease  *balancer.Lease
}

// Request is a request's place in a List. The zero value is in none, and it can be reused after End. Its methods belong to the
// request's goroutine.
type Request struct {
	list *List // nil unless it is between Add and End

	// The list's mutex guards the rest.
	attempt      Attempt
	older, newer *Request
	upstream     *conn.Conn // may be nil
	cancelled    bool
}

// Add makes r preemptible until End.
func (l *List) Add(r *Request, a Attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*r = Request{list: l, attempt: a, older: l.newest[a.Band]}
	if r.older != nil {
		r.older.newer = r
	}
	l.newest[a.Band] = r
	l.lengths[a.Band].Add(1)
}

func (l *List) removeLocked(r *Request) {
	band := r.attempt.Band
	if r.older != nil {
		r.older.newer = r.newer
	}
	if r.newer != nil {
		r.newer.older = r.older
	} else {
		l.newest[band] = r.older
	}
	l.lengths[band].Add(-1)
}

// ReadsFrom names the connection whose reads a cancellation aborts, or none with nil. It reports false if r is cancelled already.
func (r *Request) ReadsFrom(upstream *conn.Conn) bool {
	if r.list == nil {
		return true
	}
	r.list.mu.Lock()
	defer r.list.mu.Unlock()
	r.upstream = upstream
	return !r.cancelled
}

// End takes r out of its list, if it is in one, and reports whether it was cancelled.
func (r *Request) End() (cancelled bool) {
	l := r.list
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	cancelled = r.cancelled
	if !cancelled {
		l.removeLocked(r)
	}
	*r = Request{}
	return cancelled
}

// HasBelow reports whether the list has a request of a lower priority than b.
func (l *List) HasBelow(b shaping.Band) bool {
	for lower := b + 1; lower < shaping.Bands; lower++ {
		if l.lengths[lower].Load() > 0 {
			return true
		}
	}
	return false
}

// Running returns how many requests of band b the list has, and when the newest of them began.
func (l *List) Running(b shaping.Band) (requests int, newest mono.Time) {
	if l.lengths[b].Load() == 0 {
		return 0, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.newest[b]; r != nil {
		newest = r.attempt.Begun
	}
	return int(l.lengths[b].Load()), newest
}

// CancelBelow cancels one request of a lower priority than b, if there is one. That request frees its permit itself.
func (l *List) CancelBelow(b shaping.Band) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelLocked(b)
}

// TakeBelow is like CancelBelow, but hands the caller the permit of the cancelled request. It also ends that request's lease,
// so that the endpoint has room for the caller.
func (l *List) TakeBelow(b shaping.Band, now mono.Time) (permit shaping.Seat, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.cancelLocked(b)
	if r == nil {
		return shaping.Seat{}, false
	}
	r.attempt.Lease.Done(now)
	permit = *r.attempt.Permit
	*r.attempt.Permit = shaping.Seat{}
	return permit, true
}

// cancelLocked returns the request that it has cancelled, or nil. The lock keeps that request from releasing its connection.
func (l *List) cancelLocked(above shaping.Band) *Request {
	for b := shaping.Band(shaping.Bands - 1); b > above; b-- {
		r := l.newest[b]
		if r == nil {
			continue
		}
		l.removeLocked(r)
		r.cancelled = true
		if r.upstream != nil {
			r.upstream.Abort()
		}
		return r
	}
	return nil
}
