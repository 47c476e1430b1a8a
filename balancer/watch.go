package balancer

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file finds endpoints that hang. They report nothing until a client or a timeout gives up, which can take half a minute.

const (
	// minOverdue is the shortest wait after which an attempt that is still waiting is overdue.
	minOverdue = 500 * time.Millisecond
	// trialTimeout is how long an unanswered trial holds up the next one, because it may be a long poll.
	trialTimeout = 10 * time.Second
)

// watch follows one attempt at a time that waits for an endpoint's response. Any response of the endpoint ends it.
type watch struct {
	since   atomic.Int64  // mono.Time at which the attempt began; 0 if none is watched
	path    atomic.Uint64 // the attempt's path
	overdue atomic.Int64  // watched attempts that became overdue since the last response
}

func (w *watch) reset() {
	if w.since.Load() != 0 {
		w.since.Store(0)
	}
	if w.overdue.Load() != 0 {
		w.overdue.Store(0)
	}
}

// Begin describes the attempt before it is sent. path is a hash that is equal for requests that do the same, or 0. Its upper
// half should not depend on the method. Without Begin, the pool can't tell a broken path from a broken endpoint, and notices a hang only from reports.
func (l *Lease) Begin(path uint64, now mono.Time) {
	e := l.e
	if e == nil {
		return
	}
	l.path = path
	l.begun = now
	l.trial = e.onTrial.Load()
	since := e.watch.since.Load()
	overdue := since != 0 && e.isOverdue(mono.Time(since), now)
	if since != 0 && !overdue && !l.trial {
		return
	}
	if !e.watch.since.CompareAndSwap(since, int64(now)) {
		return
	}
	l.watchedAt = now
	if before := e.watch.path.Swap(path); overdue {
		e.noteOverdue(before, now)
	}
}

// Unwatch stops watching the attempt for a hang. It has ended, or the endpoint is waiting for its client.
func (l *Lease) Unwatch() {
	if l.watchedAt != 0 {
		l.e.watch.since.CompareAndSwap(int64(l.watchedAt), 0)
	}
}

// isOverdue reports whether a wait is twice the peak latency of e, and of a peer that has kept responding. In a stall that all
// endpoints share, none is overdue.
func (e *Endpoint) isOverdue(since, now mono.Time) bool {
	wait := now.Sub(since)
	if wait < max(minOverdue, 2*e.latency.last()) {
		return false
	}
	peers := e.pool.view.Load().appendPeers(make([]*Endpoint, 0, maxPeers), e)
	return slices.ContainsFunc(peers, func(o *Endpoint) bool {
		responded := mono.Time(o.answering.goodAt.Load()) > since.Add(wait/4)
		return responded && o.serves() && !o.refusesUnlike(e) && wait >= 2*o.latency.last()
	})
}

// noteOverdue counts an overdue attempt, and ejects e after ConsecutiveFailures of them. A path that is slow everywhere counts once.
func (e *Endpoint) noteOverdue(path uint64, now mono.Time) {
	p := e.pool
	if !p.failedPaths.add(path) {
		return
	}
	v := p.view.Load()
	n, most := e.watch.overdue.Add(1), int64(v.passive.ConsecutiveFailures)
	if most > 0 && n >= most && !v.isLast(e, now) {
		p.eject(e, fmt.Sprintf("%d requests in a row got no response while other endpoints responded", n), now)
	}
}

// inDoubt reports whether e has begun to fail or hang, and passive health needs more attempts to eject it. Balancing by load
// then ignores the load of e. Otherwise e would get so few requests that it stayed in rotation, and lost each of them.
func (a *picker) inDoubt(e *Endpoint) bool {
	most := int64(a.v.passive.ConsecutiveFailures)
	if n := e.newFailures.Load(); n > 0 {
		return n+e.InFlight() < most
	}
	since := mono.Time(e.watch.since.Load())
	if since == 0 || e.watch.overdue.Load() >= most {
		return false
	}
	return e.isOverdue(since, a.now) && !e.pool.failedPaths.has(e.watch.path.Load())
}

// busy returns the load of e that the algorithm goes by.
func (a *picker) busy(e *Endpoint) int64 {
	if n := e.busy(); n > 0 && !a.inDoubt(e) {
		return n
	}
	return 0
}

// wouldHaveAnswered reports whether a peer of e usually responds within wait. One of unknown latency may.
func (v *view) wouldHaveAnswered(e *Endpoint, wait time.Duration) bool {
	peers := v.appendPeers(make([]*Endpoint, 0, maxPeers), e)
	return slices.ContainsFunc(peers, func(o *Endpoint) bool { return o.latency.usual() < wait && !o.refusesUnlike(e) })
}

// awaitsTrial reports whether e has returned from an ejection, and its first request is still waiting.
func (e *Endpoint) awaitsTrial(now mono.Time) bool {
	if !e.onTrial.Load() {
		return false
	}
	since := mono.Time(e.watch.since.Load())
	return since != 0 && now.Sub(since) < trialTimeout
}
