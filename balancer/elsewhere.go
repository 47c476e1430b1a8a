package balancer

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

// isFull reports whether e has MaxConnections in flight, or the one request that it gets after an ejection.
func (a *picker) isFull(e *Endpoint) bool {
	if !a.alone && e.awaitsTrial(a.now) {
		a.crowded = true
		return true
	}
	if a.waits {
		return false
	}
	n := e.inflight.Load()
	if elsewhere := e.elsewhere.Load(); elsewhere > 0 && !a.alone {
		n += elsewhere
		a.crowded = true
	}
	return a.v.limit != 0 && n >= a.v.limit
}
