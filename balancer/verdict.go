package balancer

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file defines when an endpoint or a pool is down. The alert pool_down, the status, the commands and the console all use it.

// The verdicts on an endpoint whose State is healthy, but which is not.
const (
	VerdictDown       = "down"
	VerdictRecovering = "recovering"
)

const (
	// failureCountsFor is how long a failure shows that an idle endpoint is down. The rule WeirPoolDown has the same period.
	failureCountsFor = 5 * time.Minute
	// An outage of less than briefOutage may have been a restart, so its last failure counts only for briefCountsFor.
	briefOutage    = 30 * time.Second
	briefCountsFor = 15 * time.Second
	// deadAfter is how many failures in a row show that an endpoint which doesn't respond is down, even if it has no breaker.
	deadAfter = 5
	// unprovenFor is how long an idle endpoint counts as recovering after an ejection. Its error rate covers the same time.
	unprovenFor = time.Minute
)

// outage is an endpoint's failures since its last response.
type outage struct {
	failures    atomic.Int64
	first, last atomic.Int64 // mono.Time, or 0
	isSilent    atomic.Bool  // whether the last one was a connection that failed or broke
}

// isRecent reports whether the last failure still says something about an endpoint that has been idle since.
func (o *outage) isRecent(now mono.Time) bool {
	first, last := mono.Time(o.first.Load()), mono.Time(o.last.Load())
	if last.Sub(first) < briefOutage {
		return now.Sub(last) < briefCountsFor
	}
	return now.Sub(last) < failureCountsFor
}

func (o *outage) begin(now mono.Time) { o.first.CompareAndSwap(0, int64(now)) }

func (o *outage) end() {
	o.first.Store(0)
	o.last.Store(0)
	o.failures.Store(0)
}

func (o *outage) fail(isSilent bool, now mono.Time) {
	// A stray failure on an idle endpoint is not the start of this outage.
	last := mono.Time(o.last.Load())
	if isOld := last != 0 && now.Sub(last) >= failureCountsFor; isOld && o.failures.Load() < deadAfter {
		o.first.Store(0)
	}
	o.begin(now)
	o.last.Store(int64(now))
	o.failures.Add(1)
	o.isSilent.Store(isSilent)
}

// noteResponse ends the endpoint's outage, unless the response leaves it shut out.
func (l *Lease) noteResponse(now mono.Time) {
	o := &l.e.outage
	switch {
	case l.counts:
		o.fail(false, now)
	case o.first.Load() == 0:
	case !l.forced && l.e.breaker.State() == BreakerStateOpen: // The request was sent before the breaker opened.
	default:
		o.last.Store(0)
		o.failures.Store(0)
		if !l.serverError { // Server errors can get it ejected again.
			o.first.Store(0)
		}
	}
}

// verdictLocked returns the one word that describes e. Without probes, a dead endpoint's state stays healthy.
func (e *Endpoint) verdictLocked(state string) string {
	if state != "healthy" {
		return state
	}
	now, failedAt := e.pool.hooks.Now(), mono.Time(e.outage.last.Load())
	isClosed := e.breaker.State() == BreakerStateClosed
	isShutOut := !isClosed && now < mono.Time(e.breaker.until.Load())
	failedLately := failedAt != 0 && (isShutOut || e.outage.isRecent(now))
	isDead := e.outage.isSilent.Load() && e.outage.failures.Load() >= deadAfter
	switch {
	case failedLately && (isDead || !isClosed):
		return VerdictDown
	case e.isTrialOpen():
		return VerdictDown
	case !isClosed, e.isUnproven(now):
		return VerdictRecovering
	}
	return state
}

// isTrialOpen reports whether e has not responded since its ejection, and a request is waiting for it.
func (e *Endpoint) isTrialOpen() bool { return e.onTrial.Load() && e.watch.since.Load() != 0 }

// isUnproven reports whether e has lately returned from an ejection, and has not responded since. It needs the pool's lock.
func (e *Endpoint) isUnproven(now mono.Time) bool {
	return e.onTrial.Load() && now.Sub(e.since) < unprovenFor
}

// IsOut reports whether a verdict means that the endpoint can't serve requests, although the operator wants it to.
func IsOut(verdict string) bool {
	return verdict == VerdictDown || verdict == "unhealthy" || verdict == "ejected"
}

// IsDown reports whether all of the pool's endpoints are out, apart from drained ones. It is false if all are drained.
func (p *PoolStats) IsDown() bool {
	drained := 0
	for _, e := range p.Endpoints {
		if e.State == "draining" {
			drained++
		} else if !IsOut(cmp.Or(e.Verdict, e.State)) {
			return false
		}
	}
	return drained == 0 || drained < len(p.Endpoints)
}

// IsWell reports whether the pool has endpoints, none of them is out or has a breaker that isn't closed, and no lookup is stale.
// It is much cheaper than Stats.
func (p *Pool) IsWell() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	isTroubled := func(e *Endpoint) bool {
		return e.unhealthy || e.ejected || e.breaker.State() != BreakerStateClosed || IsOut(e.verdictLocked("healthy"))
	}
	isStale := func(l LookupStats) bool { return l.Stale }
	return len(p.members) > 0 && !slices.ContainsFunc(p.members, isTroubled) && !slices.ContainsFunc(p.lookups, isStale)
}
