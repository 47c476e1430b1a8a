package balancer

import (
	"time"

	"weir/internal/base/mono"
)

// Usable returns how many endpoints can take their full share of requests: they are in rotation, and their breaker is closed.
// One that was ejected or could not be reached counts again only after a response, because it gets trials long before that.
// Usable takes no lock and calls no hook.
func (p *Pool) Usable(mono.Time) int { return p.view.Load().usable() }

func (v *view) usable() (n int) {
	for i := range v.tiers {
		for _, e := range v.tiers[i].ends {
			if e.isUsable() {
				n++
			}
		}
	}
	return n
}

func (e *Endpoint) isUsable() bool {
	awaitsResponse := e.unreachable.Load() || e.onTrial.Load()
	return !e.outOfRotation.Load() && e.breaker.State() == BreakerStateClosed && !awaitsResponse
}

// Stranded returns the number of requests in flight at endpoints that Usable doesn't count, such as one that hangs or is drained.
// It takes no lock and calls no hook.
func (p *Pool) Stranded() (n int) {
	for _, e := range p.view.Load().all {
		if !e.isUsable() {
			n += int(e.InFlight())
		}
	}
	return n
}

// endRequest counts one request fewer in flight.
func (e *Endpoint) endRequest() {
	e.inflight.Add(-1)
	if !e.isUsable() {
		e.pool.usableChanged()
	}
}

// usableChanged says that Usable or Stranded may have changed. The caller must not hold mu.
func (p *Pool) usableChanged() {
	if p.hooks.UsableChanged != nil {
		p.hooks.UsableChanged()
	}
}

// setUnreachable notes whether the last attempt failed to connect.
func (e *Endpoint) setUnreachable(unreachable bool) {
	if e.connectFailed.Load() != unreachable {
		e.connectFailed.Store(unreachable)
	}
	if e.unreachable.Load() != unreachable {
		e.unreachable.Store(unreachable)
		e.pool.usableChanged()
	}
}

// isFutile reports whether a request has tried e, which can't be reached, while another endpoint is worth waiting for.
func (v *view) isFutile(e *Endpoint, tried *Set) bool {
	return e.failedToConnect(tried) && v.usable() > 0
}

// failedToConnect reports whether a request has tried e, which can't be reached. tried may be nil.
func (e *Endpoint) failedToConnect(tried *Set) bool {
	return tried != nil && tried.Has(e) && e.unreachable.Load()
}

// admits reports whether the breaker of e lets a request through that has no other endpoint.
func (v *view) admits(e *Endpoint, fallback bool, now mono.Time) bool {
	yields := v.lenient || e.breaker.yields()
	return e.breaker.Ready(now) || (yields && !fallback)
}

// UntilTrial returns how long a pool that reports BreakerOpen will keep doing so. It is 0 if all its servers are down, and
// the pool will notice their return.
func (p *Pool) UntilTrial(now mono.Time) time.Duration {
	v := p.view.Load()
	earliest := mono.Never
	for i, e := range v.all {
		if v.noticesRestarts && e.connectFailed.Load() { // It may return at any moment, or never.
			continue
		}
		trial := now
		if e.breaker.State() == BreakerStateOpen {
			trial = mono.Time(e.breaker.until.Load())
		}
		if v.rank[i] == unusable { // An ejection or a rest must end first.
			trial = max(trial, v.next)
		}
		earliest = min(earliest, trial)
	}
	if earliest == mono.Never {
		return 0
	}
	return max(0, earliest.Sub(now))
}
