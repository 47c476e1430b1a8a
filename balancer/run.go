package balancer

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
)

// Run probes endpoints and resolves host names until ctx ends, and follows each Reconfigure. It owns every goroutine of the
// pool and returns when all have ended. Call it once.
func (p *Pool) Run(ctx context.Context) {
	r := runner{p: p, probers: map[uint64]context.CancelFunc{}, resolvers: map[*resolution]context.CancelFunc{}}
	r.reconnectors = map[uint64]context.CancelFunc{}
	defer r.wg.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.p.wake:
		case <-timer.C:
		}
		r.reconcile(ctx)
		now := r.p.hooks.Now()
		v := r.p.view.Load()
		if now >= v.next {
			v = r.p.refresh(now)
		}
		if wait := v.next.Sub(now); v.next != mono.Never {
			timer.Reset(max(wait, time.Millisecond))
		}
	}
}

// runner owns the goroutines of a pool.
type runner struct {
	p            *Pool
	wg           sync.WaitGroup
	probers      map[uint64]context.CancelFunc // by Endpoint.id
	reconnectors map[uint64]context.CancelFunc // by Endpoint.id
	resolvers    map[*resolution]context.CancelFunc
}

// reconcile starts and stops probers and resolvers as the present configuration wants them.
func (r *runner) reconcile(ctx context.Context) {
	p := r.p
	p.update.Lock()
	members, answers, active := p.members, make(map[*resolution]bool, len(p.answers)), p.cfg.Active.Enabled
	for _, a := range p.answers {
		answers[a] = true
	}
	p.update.Unlock()
	wanted := make(map[uint64]bool, len(members))
	for _, e := range members {
		if !active {
			break
		}
		wanted[e.id] = true
		if r.probers[e.id] == nil {
			r.probers[e.id] = r.start(ctx, func(ctx context.Context) { p.probe(ctx, e) })
		}
	}
	for a := range answers {
		if r.resolvers[a] == nil {
			r.resolvers[a] = r.start(ctx, func(ctx context.Context) { p.resolve(ctx, a) })
		}
	}
	retire(r.probers, wanted)
	retire(r.resolvers, answers)
	r.reconcileReconnectors(ctx, members)
}

// reconcileReconnectors runs a goroutine for each member that awaits a reconnect.
func (r *runner) reconcileReconnectors(ctx context.Context, members []*Endpoint) {
	wanted := map[uint64]bool{}
	now := r.p.hooks.Now()
	for _, e := range members {
		if !r.p.awaitsReconnect(e, now) {
			continue
		}
		wanted[e.id] = true
		if r.reconnectors[e.id] == nil {
			r.reconnectors[e.id] = r.start(ctx, func(ctx context.Context) { r.p.reconnect(ctx, e) })
		}
	}
	retire(r.reconnectors, wanted)
}

func (r *runner) start(ctx context.Context, f func(context.Context)) context.CancelFunc {
	ctx, cancel := context.WithCancel(ctx)
	r.wg.Go(func() { defer cancel(); f(ctx) })
	return cancel
}

func retire[K comparable](running map[K]context.CancelFunc, wanted map[K]bool) {
	for k, cancel := range running {
		if !wanted[k] {
			cancel()
			delete(running, k)
		}
	}
}

const (
	defaultTTL     = 5 * time.Second
	minTTL         = time.Second // also how soon a failed resolution is tried again
	maxTTL         = 5 * time.Minute
	resolveTimeout = 5 * time.Second
)

// resolve keeps a up to date until ctx ends. During an outage it asks each second: a restarted server may have a new address.
func (p *Pool) resolve(ctx context.Context, a *resolution) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var left time.Duration // of the last answer's time to live
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		if left > 0 && !p.inOutage(p.hooks.Now()) && !p.view.Load().down {
			timer.Reset(min(left, minTTL))
			left -= minTTL
			continue
		}
		asking, cancel := context.WithTimeout(ctx, resolveTimeout)
		addrs, ttl, err := p.hooks.Resolve(asking, a.host)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if ttl <= 0 {
			ttl = defaultTTL
		}
		if !p.resolved(a, addrs, err, p.hooks.Now()) {
			ttl = minTTL
		}
		left = min(ttl, maxTTL) - minTTL
		timer.Reset(minTTL)
	}
}

// resolved takes an answer, and reports whether it has addresses. A name that does not exist loses its addresses, which
// other servers may get next. Any other failure keeps them.
func (p *Pool) resolved(a *resolution, addrs []netip.Addr, err error, now mono.Time) (ok bool) {
	var next []netip.Addr
	problem := ""
	switch {
	case err != nil:
		problem = err.Error()
	case len(addrs) == 0:
		problem = "no addresses"
	default:
		next = sortedAddrs(addrs)
	}
	ok = problem == ""
	dnsError, _ := errors.AsType[*net.DNSError](err)
	gone := dnsError != nil && dnsError.IsNotFound
	stale := !ok && !gone

	p.update.Lock()
	if p.answers[a.host] != a { // no longer configured
		p.update.Unlock()
		return ok
	}
	turned := ok != (a.problem == "") || stale != a.stale
	a.problem = problem
	a.stale = stale
	a.answered = a.answered || !stale
	changed := !stale && !slices.Equal(next, a.addrs)
	var m membership
	if changed {
		a.addrs = next
		m = p.gather(&p.cfg, !a.first, now)
		a.first = false
	}
	p.mu.Lock()
	p.noteLookupsLocked()
	if changed {
		p.joinLocked(&m)
		p.rebuildLocked(now)
	}
	p.mu.Unlock()
	p.update.Unlock()
	p.settle(m.gone)
	switch {
	case turned && ok:
		p.tell(ResolveRecovered, a.host, "", "")
	case turned:
		p.tell(ResolveFailed, a.host, "", problem)
	}
	return ok
}

// sortedAddrs returns a sorted copy of addrs, without duplicates.
func sortedAddrs(addrs []netip.Addr) []netip.Addr {
	sorted := make([]netip.Addr, len(addrs))
	for i, a := range addrs {
		sorted[i] = a.Unmap()
	}
	slices.SortFunc(sorted, netip.Addr.Compare)
	return slices.Compact(sorted)
}

// noteLookupsLocked copies the state of the host names for Stats. The caller holds update too.
func (p *Pool) noteLookupsLocked() {
	p.lookups = nil
	for _, host := range slices.Sorted(maps.Keys(p.answers)) {
		a := p.answers[host]
		p.lookups = append(p.lookups, LookupStats{Source: host, Problem: a.problem, Stale: a.stale})
	}
}
