package pool

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/mono"
)

// This file keeps an address family that doesn't work out of the balancer. discovery.Hosts has the rule.

// retestEvery is the pause between two tests of an address family that is omitted or failing.
const retestEvery = time.Second

// resolveAgain looks up a host of a running pool. A new address family is tested before the balancer gets it.
func (r *Registry) resolveAgain(ctx context.Context, s *state, host string) ([]netip.Addr, error) {
	addresses, err := r.lookUpHost(ctx, host, s.resolved.Addresses(host))
	s.resolved.Record(host, addresses, err)
	s.noteResolved()
	if p := s.activeVersion(); s.resolved.TestNew(ctx, p.names) {
		r.applyFamilies(p)
	}
	return addresses, err
}

// followFamilies retests the address families of a running pool until ctx ends.
func (r *Registry) followFamilies(ctx context.Context, s *state) {
	for s.awaitBothFamilies(ctx) && backoff.Sleep(ctx, retestEvery) {
		p := s.activeVersion()
		if len(p.names) == 0 || p.Paused().Refuses() {
			continue
		}
		failing := sync.OnceValue(p.failingNames)
		changed := s.resolved.Retest(ctx, p.names, func(name string) bool { return failing()[name] })
		if changed && ctx.Err() == nil {
			r.applyFamilies(p)
		}
	}
}

// noteResolved tells followFamilies that a host's addresses may have changed.
func (s *state) noteResolved() {
	select {
	case s.hostResolved <- struct{}{}:
	default:
	}
}

// awaitBothFamilies waits until a host has IPv4 and IPv6 addresses. It reports false if ctx ends first.
func (s *state) awaitBothFamilies(ctx context.Context) bool {
	for !s.resolved.HasBothFamilies() {
		select {
		case <-s.hostResolved:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (r *Registry) applyFamilies(p *Pool) {
	if err := p.reapply(); err != nil {
		r.log.Error("BUG: resolved endpoints cannot be installed", "pool", p.Name, "error", err)
	}
}

// failingNames returns the configured names that have an address which is out of rotation, or has just failed to connect.
func (p *Pool) failingNames() map[string]bool {
	names := map[string]bool{}
	now := mono.Now()
	for _, e := range p.balancer.Stats().Endpoints {
		if e.State != "draining" && (e.Reason != "" || now < e.FailingEnd) {
			names[e.Name] = true
		}
	}
	return names
}
