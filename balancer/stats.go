package balancer

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// PoolStats is a snapshot of a pool.
type PoolStats struct {
	Name           string
	Balance        Balance
	Healthy        int  // neither unhealthy nor ejected nor draining
	Panic          bool // too few are healthy: all are used
	RetriesRefused uint64
	Endpoints      []EndpointStats // in the order of the configuration
	Lookups        []LookupStats   // of the host names
}

// LookupStats is the outcome of the last look-up of a host name, or of another source of endpoints.
type LookupStats struct {
	Source  string
	Problem string // why it has given no endpoints; "" if it has
	Stale   bool   // it failed, so the pool keeps the endpoints from before
}

// EndpointStats is a snapshot of an endpoint. Counters start when it joins the pool.
type EndpointStats struct {
	ID                  uint64
	Name, Address, Zone string
	Weight              int
	Healthy             bool   // State is "healthy" or "resting"
	State               string // healthy, unhealthy, ejected, draining, resting
	Since               mono.Time
	Verdict             string    // State, or down or recovering if that is healthy; see verdictLocked
	FailedAt            mono.Time // last failure, if no success has followed it; otherwise 0
	FailingSince        mono.Time // first failure or ejection since the last good response; otherwise 0
	Reason              string    // why it is out; empty if it is healthy and its breaker is closed
	RetryAt             mono.Time // when it gets requests again; 0 if no time is set
	RestEnd             mono.Time // 0 unless resting
	BreakerState        string    // closed, open, half_open
	BreakerEnd          mono.Time // when an open breaker allows its next trial
	BreakerTransitions  uint64
	PeersEnd            mono.Time // when the peers' warnings expire; 0 if there are none
	FailingEnd          mono.Time // until then it counts as failing, even if it is kept in use as the last endpoint
	InFlight            int64
	Tunnels             int64         // not in InFlight
	EWMA                time.Duration // as of the last report; 0 is unknown
	Waits               Waits
	Leases              uint64
	Failures            uint64 // reports of Failure
	Faults              uint64 // reports of Fault, Late and Unreachable
	ServerErrors        uint64 // reports of Success that follow a call of ServerError
}

// Stats returns a snapshot. It locks and allocates, so keep it off the request path.
func (p *Pool) Stats() PoolStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	s := PoolStats{Name: p.name, Balance: v.balance, Healthy: v.healthy, Panic: v.panics,
		RetriesRefused: p.budget.refused.Load(), Endpoints: make([]EndpointStats, len(p.members)), Lookups: slices.Clone(p.lookups)}
	for i, e := range p.members {
		s.Endpoints[i] = e.statsLocked()
	}
	return s
}

func (e *Endpoint) statsLocked() EndpointStats {
	state, restEnd := "healthy", mono.Time(0)
	switch {
	case e.draining:
		state = "draining"
	case e.unhealthy:
		state = "unhealthy"
	case e.ejected:
		state = "ejected"
	case e.resting:
		state, restEnd = "resting", e.restEnd
	}
	reason, retryAt := e.absenceLocked()
	verdict := e.verdictLocked(state)
	if verdict == VerdictDown && reason == "" {
		reason = "connections keep failing"
	}
	return EndpointStats{ID: e.id, Name: e.Name(), Address: e.address, Zone: e.Zone(), Weight: int(e.weight.Load()),
		Healthy: state == "healthy" || state == "resting", State: state, Since: e.since, RestEnd: restEnd, Reason: reason, RetryAt: retryAt,
		Verdict: verdict, FailedAt: mono.Time(e.outage.last.Load()), FailingSince: mono.Time(e.outage.first.Load()),
		BreakerState: e.breaker.State().String(), BreakerTransitions: e.breaker.Transitions(), PeersEnd: e.heardUntilLocked(),
		FailingEnd: mono.Time(e.suspect.Load()), InFlight: e.inflight.Load(), Tunnels: e.tunnels.Load(), EWMA: e.latency.last(),
		BreakerEnd: mono.Time(e.breaker.until.Load()), Waits: Waits(e.waits.Load()),
		Leases: e.leases.Load(), Failures: e.failures.Load(), Faults: e.faults.Load(), ServerErrors: e.serverErrors.Load()}
}

// absenceLocked says why e is out, and until when.
func (e *Endpoint) absenceLocked() (reason string, until mono.Time) {
	breaker := e.breaker.State()
	if breaker == BreakerStateOpen {
		until = mono.Time(e.breaker.until.Load())
	}
	switch {
	case e.draining:
		return "drained by an operator", 0
	case e.unhealthy && e.pool.view.Load().down && e.answering.trusted(e.pool.hooks.Now()):
		return "health check failed: " + e.whyUnhealthy + "; the endpoint still receives requests because no endpoint is healthy", 0
	case e.unhealthy:
		return "health check failed: " + e.whyUnhealthy, 0
	case e.ejected:
		return e.whyEjected, max(until, e.ejectEnd)
	case e.resting:
		return "the endpoint asked the gateway to back off", max(until, e.restEnd)
	case e.isTrialOpen():
		return e.whyEjected + "; a trial request is waiting for its response", 0
	case breaker == BreakerStateHalfOpen:
		return "circuit breaker is half-open and allows only trial requests", 0
	case breaker == BreakerStateOpen && e.breaker.unreachable.Load():
		return "circuit breaker opened after failed connections", until
	case breaker == BreakerStateOpen:
		return "circuit breaker opened after failed requests", until
	case e.isUnproven(e.pool.hooks.Now()):
		return e.whyEjected + "; no request has succeeded since", 0
	}
	return "", 0
}
