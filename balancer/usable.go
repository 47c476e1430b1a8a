package balancer

import "weir/internal/mono"

// Usable returns how many endpoints can take their full share of requests: they are in rotation, and their breaker is closed.
// One that was ejected or could not be reached counts again only after a response, because it gets trials long before that.
// Usable takes no lock and calls no hook.
func (p *Pool) Usable(mono.Time) int { return p.view.Load().usable() }

func (v *view) usable() (n int) {
	for i := range v.tiers {
		for _, e := range v.tiers[i].ends {
			if e.breaker.State() == BreakerStateClosed && !e.unreachable.Load() && !e.onTrial.Load() {
				n++
			}
		}
	}
	return n
}

// usableChanged says that Usable may have changed. The caller must not hold mu.
func (p *Pool) usableChanged() {
	if p.hooks.UsableChanged != nil {
		p.hooks.UsableChanged()
	}
}

// setUnreachable notes whether the last attempt failed to connect.
func (e *Endpoint) setUnreachable(unreachable bool) {
	if e.unreachable.Load() != unreachable {
		e.unreachable.Store(unreachable)
		e.pool.usableChanged()
	}
}

// isFutile reports whether a request has tried e, which can't be reached, while another endpoint is worth waiting for.
func (v *view) isFutile(e *Endpoint, tried *Set) bool {
	return tried != nil && tried.Has(e) && e.unreachable.Load() && v.usable() > 0
}
