package balancer

import "maps"

// Reconfigure applies c and keeps state, counts and permits. If c disables the breaker, it closes.
//
// Deprecated: Use [Pool.Reconfigure], which does this for the breakers of its endpoints.
func (b *Breaker) Reconfigure(c BreakerConfig) {
	if b.configure(c) {
		b.announce(BreakerStateClosed, 0)
	}
}

// Drain gives an endpoint no new leases. address is a configured name or an ip:port; an unknown one is an error.
//
// Deprecated: Use [Pool.SetDrains].
func (p *Pool) Drain(address string) error { return p.setDrain(address, true) }

// Ready ends a Drain. The endpoint starts slowly.
//
// Deprecated: Use [Pool.SetDrains].
func (p *Pool) Ready(address string) error { return p.setDrain(address, false) }

func (p *Pool) setDrain(address string, drain bool) error {
	_, resolved, err := p.Find(address)
	if err != nil {
		return err
	}
	p.editDrains(func(old map[string]bool) map[string]bool {
		drains := map[string]bool{}
		maps.Copy(drains, old) // a caller of SetDrains may still read it
		for _, one := range resolved {
			delete(drains, one) // it would overrule its name
		}
		drains[address] = drain
		return drains
	})
	return nil
}
