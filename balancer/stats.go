package balancer

import (
	"time"

	"weir/internal/mono"
)

// PoolStats is a snapshot of a pool.
type PoolStats struct {
	Name           string
	Balance        Balance
	Healthy        int  // neither unhealthy nor ejected nor draining
	Panic          bool // too few are healthy: all are used
	RetriesRefused uint64
	Endpoints      []EndpointStats // in the order of the configuration
}

// EndpointStats is a snapshot of an endpoint. Counters start when it joins the pool.
type EndpointStats struct {
	ID                  uint64
	Name, Address, Zone string
	Weight              int
	Healthy             bool   // State is "healthy" or "resting"
	State               string // healthy, unhealthy, ejected, draining, resting
	Since               mono.Time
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
}

// Stats returns a snapshot. It locks and allocates, so keep it off the request path.
func (p *Pool) Stats() PoolStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	s := PoolStats{Name: p.name, Balance: v.balance, Healthy: v.healthy, Panic: v.panics,
		RetriesRefused: p.budget.refused.Load(), Endpoints: make([]EndpointStats, len(p.members))}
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
	return EndpointStats{ID: e.id, Name: e.Name(), Address: e.address, Zone: e.Zone(), Weight: int(e.weight.Load()),
		Healthy: state == "healthy" || state == "resting", State: state, Since: e.since, RestEnd: restEnd,
		BreakerState: e.breaker.State().String(), BreakerTransitions: e.breaker.Transitions(), PeersEnd: e.heardUntilLocked(),
		FailingEnd: mono.Time(e.suspect.Load()), InFlight: e.inflight.Load(), Tunnels: e.tunnels.Load(), EWMA: e.latency.last(),
		BreakerEnd: mono.Time(e.breaker.until.Load()), Waits: Waits(e.waits.Load()),
		Leases: e.leases.Load(), Failures: e.failures.Load(), Faults: e.faults.Load()}
}
