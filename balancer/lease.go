package balancer

import (
	"time"

	"weir/internal/mono"
)

// Outcome is how an attempt went.
type Outcome uint8

const (
	Success     Outcome = iota
	Failure             // it answered that it is unwell
	Fault               // the connection broke before an answer, or the answer was malformed
	Ignore              // nothing can be said about the endpoint: the client went away
	Late                // it did not answer in time
	Unreachable         // no connection was made
)

// Miss is why there is no lease.
type Miss uint8

const (
	OK          Miss = iota
	NoEndpoint       // none is healthy, or there is none at all
	BreakerOpen      // all that are healthy have their breaker open
	NoRoom           // those whose breaker is not open have MaxConnections in flight
)

// String returns ok, no_endpoint, breaker_open or no_room.
func (m Miss) String() string {
	return [...]string{"ok", "no_endpoint", "breaker_open", "no_room"}[m]
}

// Lease is an endpoint held for one attempt. The zero value holds none, and all its methods do nothing. It belongs to one
// exchange: not safe for concurrent use, and a copy is the same lease, of which only one may be Done.
type Lease struct {
	e        *Endpoint
	gen      uint32
	fallback bool // from LeaseWithFallback
	forced   bool // taken in spite of the breaker, so without a permit
	reported bool
	good     bool // as a Success that did not break yet
	tunnel   bool
	done     bool
}

// Endpoint returns what is leased, also after Done; nil for none.
func (l *Lease) Endpoint() *Endpoint { return l.e }

// Report tells how the attempt went, when the response header is there or it is clear that it won't be. ttfb is the time from
// sending to the first byte, or to the fault. It moves the breaker, latency and passive health. A second call, or one after
// Done, does nothing. It does not allocate unless an ejection is due.
func (l *Lease) Report(o Outcome, ttfb time.Duration, now mono.Time) {
	if l.e == nil || l.reported || l.done {
		return
	}
	l.reported = true
	e := l.e
	if o == Ignore {
		l.cancel()
		return
	}
	switch l.good = o == Success; o {
	case Success:
		if !l.forced {
			e.breaker.Report(l.gen, true, now)
		}
		if e.suspect.Load() != 0 {
			e.suspect.Store(0)
		}
		e.judge(true, now)
	case Failure:
		e.failures.Add(1)
		l.fail(o, now)
	default:
		e.faults.Add(1)
		e.hurry()
		l.fail(o, now)
	}
	e.latency.observe(ttfb, !l.good, now)
	e.waits.Add(uint64(max(0, ttfb.Microseconds()))<<waitsCountBits | 1)
}

// cancel gives the breaker its permit back without a verdict.
func (l *Lease) cancel() {
	if !l.forced {
		l.e.breaker.Cancel(l.gen)
	}
}

// Broke tells that an attempt that was reported as a Success came to a bad end, as some protocols say with their last words only. It
// counts as a Failure beside that success: it moves the breaker, if that is still in the lease's generation, and passive health, but not
// latency. A second call, or one after Done or any other report, does nothing.
func (l *Lease) Broke(now mono.Time) {
	if l.e == nil || !l.good || l.done {
		return
	}
	l.good = false
	l.e.failures.Add(1)
	l.fail(Failure, now)
}

// Tunnel tells that the attempt has become a tunnel, which may last for days: until Done it counts as one of the endpoint's tunnels, for
// balancing by load too, and no more as in flight. A second call, or one after Done, does nothing.
func (l *Lease) Tunnel() {
	if l.e == nil || l.tunnel || l.done {
		return
	}
	l.tunnel = true
	l.e.tunnels.Add(1)
	l.e.inflight.Add(-1)
}

// Done gives the lease back, at the last byte. Without a Report the breaker gets its permit back with no verdict. A second
// call does nothing.
func (l *Lease) Done(now mono.Time) {
	if l.e == nil || l.done {
		return
	}
	l.done = true
	if !l.reported {
		l.cancel()
	}
	if l.tunnel {
		l.e.tunnels.Add(-1)
	} else {
		l.e.inflight.Add(-1)
	}
}
