package balancer

import "weir/internal/mono"

// Gateways that share a pool's permits tell each other where their requests are. Endpoints are then named by a hash of their address.

// InFlight adds the leases of each endpoint that has any to counts.
func (p *Pool) InFlight(counts map[uint64]int) {
	for _, e := range p.view.Load().all {
		if n := e.inflight.Load(); n > 0 {
			counts[e.hash] += int(n)
		}
	}
}

// SetElsewhere says how many requests other gateways have at each endpoint. They count towards MaxConnections, unless that
// leaves no endpoint: the counts may be out of date.
func (p *Pool) SetElsewhere(counts map[uint64]int) {
	for _, e := range p.view.Load().all {
		e.elsewhere.Store(int64(counts[e.hash]))
	}
}

// Usable returns how many endpoints are in use and have no open breaker. One that could not be reached counts again only after
// a success, because it gets trials long before that.
func (p *Pool) Usable(now mono.Time) (n int) {
	v := p.view.Load()
	if now >= v.next {
		v = p.refresh(now)
	}
	for i := range v.tiers {
		for _, e := range v.tiers[i].ends {
			if e.breaker.Ready(now) && e.suspect.Load() == 0 {
				n++
			}
		}
	}
	return n
}

// isFull reports whether e has MaxConnections in flight.
func (a *picker) isFull(e *Endpoint) bool {
	n := e.inflight.Load()
	if elsewhere := e.elsewhere.Load(); elsewhere > 0 && !a.alone {
		n += elsewhere
		a.crowded = true
	}
	return a.v.limit != 0 && n >= a.v.limit
}
