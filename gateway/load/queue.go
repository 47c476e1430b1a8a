package load

// This file answers questions about a pool's queue, which is the fleet's if the permits are shared.

// ServesCritical reports whether critical requests hold some of the permits of a pool that is full.
func (p *Pool) ServesCritical() bool {
	if s := p.fleet(); s != nil && !s.NoCritical {
		return true
	}
	return p.gate.CriticalPermits() > 0
}
