package balancer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"weir/internal/base/mono"
	"weir/internal/base/printable"
)

// New returns a pool whose IP addresses can be leased at once. Probes and host names need Run.
func New(name string, c Config, h Hooks, now mono.Time) (*Pool, error) {
	if h.Now == nil {
		h.Now = mono.Now
	}
	p := &Pool{name: name, hooks: h, wake: make(chan struct{}, 1), answers: map[string]*resolution{}}
	if err := p.configure(c, true, now); err != nil {
		return nil, err
	}
	return p, nil
}

// Reconfigure applies c, or changes nothing on error. An endpoint with the same ip:port keeps its health, breaker, latency, leases
// and Value.
func (p *Pool) Reconfigure(c Config, now mono.Time) error { return p.configure(c, false, now) }

// Validate returns all errors that New and Reconfigure would find in c with these hooks.
func (c *Config) Validate(h Hooks) error {
	_, err := c.check(&h)
	return err
}

// check validates c and returns its endpoints parsed. All faults are reported at once.
func (c *Config) check(h *Hooks) ([]parsedEndpoint, error) {
	var errs []error
	bad := func(broken bool, format string, args ...any) {
		if broken {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	sites := make([]parsedEndpoint, 0, len(c.Endpoints))
	seen := make(map[string]bool, len(c.Endpoints))
	names := false
	for _, ec := range c.Endpoints {
		s, err := parseSite(ec)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		bad(seen[ec.Address], "endpoint %q is listed twice", ec.Address)
		seen[ec.Address] = true
		names = names || s.host != ""
		sites = append(sites, s)
	}
	bad(names && h.Resolve == nil, "endpoints with host names require a Resolve hook")
	bad(int(c.Balance) >= len(balanceNames), "unknown %v", c.Balance)
	bad(!(c.Overload >= 0), "the overload (%v) must not be negative", c.Overload)
	bad(c.SlowStart < 0, "the slow start duration (%v) must not be negative", c.SlowStart)
	if a := &c.Active; a.Enabled {
		bad(h.Probe == nil, "active health checks require a Probe hook")
		bad(a.Interval <= 0 || a.Timeout <= 0, "active health checks: the interval (%v) and timeout (%v) must be positive", a.Interval, a.Timeout)
		bad(a.Rise < 1 || a.Fall < 1, "active health checks: the rise (%d) and fall (%d) thresholds must be at least 1", a.Rise, a.Fall)
	}
	p := &c.Passive
	bad(p.ConsecutiveFailures < 0 || p.MinRequests < 0, "passive health checks: the failure and request thresholds must not be negative")
	bad(!share(p.ErrorRate) || !share(p.MaxEject), "passive health checks: the error rate (%v) and the maximum fraction of ejected endpoints (%v) must be between 0 and 1", p.ErrorRate, p.MaxEject)
	bad(p.enabled() && p.Eject <= 0, "passive health checks: the ejection duration (%v) must be positive", p.Eject)
	bad(!share(c.Panic), "panic threshold %v must be between 0 and 1", c.Panic)
	bad(c.MaxConnections < 0, "the connection limit (%d) must not be negative", c.MaxConnections)
	bad(!(c.Budget.Ratio >= 0) || !(c.Budget.MinPerSecond >= 0), "retry budget: ratio %v and minimum %v must not be negative", c.Budget.Ratio, c.Budget.MinPerSecond)
	if err := c.Breaker.check(); err != nil {
		errs = append(errs, err)
	}
	return sites, errors.Join(errs...)
}

func share(f float64) bool { return f >= 0 && f <= 1 }

func (p *Pool) configure(c Config, first bool, now mono.Time) error {
	sites, err := c.check(&p.hooks)
	if err != nil {
		return fmt.Errorf("pool %s: %w", p.name, err)
	}
	c.Endpoints = slices.Clone(c.Endpoints)
	p.update.Lock()
	slowly := len(p.members) > 0 // a pool's first endpoints start at full weight
	answers := make(map[string]*resolution)
	for _, s := range sites {
		if s.host == "" || answers[s.host] != nil {
			continue
		}
		if answers[s.host] = p.answers[s.host]; answers[s.host] == nil {
			answers[s.host] = &resolution{host: s.host, first: first}
		}
		if a, known := answers[s.host], c.Resolved[s.host]; !a.answered && len(known) > 0 {
			a.addrs = sortedAddrs(known)
			slowly = slowly && !a.first
			a.first = false
		}
	}
	p.sites, p.answers = sites, answers
	m := p.gather(&c, slowly, now)
	p.mu.Lock()
	p.noteLookupsLocked()
	old := p.cfg
	p.cfg = c
	p.budget.cfg.Store(&c.Budget)
	p.joinLocked(&m)
	var closed []*Endpoint
	for _, e := range m.members {
		p.rejudgeLocked(e, &old, now)
		if e.breaker.configure(c.Breaker) {
			closed = append(closed, e)
		}
	}
	p.rebuildLocked(now)
	p.mu.Unlock()
	p.update.Unlock()
	for _, e := range closed {
		e.breakerChanged(BreakerStateClosed, 0)
	}
	p.settle(m.gone)
	return nil
}

// membership is who is in a pool, and who no longer is.
type membership struct {
	members, gone []*Endpoint
	lookup        *lookup
	index         map[string]*Endpoint
}

// joinLocked makes m the membership in force.
func (p *Pool) joinLocked(m *membership) {
	p.members, p.lookup, p.index = m.members, m.lookup, m.index
}

// gather makes the membership that follows from sites and answers under c. The caller holds update, not mu.
func (p *Pool) gather(c *Config, slowly bool, now mono.Time) (m membership) {
	have := make(map[string]*Endpoint, len(p.members))
	for _, e := range p.members {
		have[e.address] = e
	}
	changed := c.Balance != p.cfg.Balance || p.lookup == nil
	m.index = make(map[string]*Endpoint, len(p.members))
	add := func(s *parsedEndpoint, address string) {
		e, known := have[address]
		switch {
		case known && e == nil: // two names for one address: the first counts
			return
		case known:
			changed = e.describe(s) || changed
		default:
			e = p.newEndpoint(address, s, c, now)
			e.draining = p.drains(e)
			if slowly {
				e.startSlowly(now)
			}
			if p.hooks.Attach != nil {
				e.Value = p.hooks.Attach(e)
			}
		}
		have[address] = nil
		m.members = append(m.members, e)
		m.index[address] = e
	}
	for i := range p.sites {
		s := &p.sites[i]
		if s.host == "" {
			add(s, s.literal)
			continue
		}
		addrs := p.answers[s.host].addrs
		if p.hooks.Select != nil {
			addrs = p.hooks.Select(s.Address, addrs)
		}
		for _, a := range addrs {
			add(s, netip.AddrPortFrom(a, s.port).String())
		}
	}
	for _, e := range p.members {
		if have[e.address] != nil {
			m.gone = append(m.gone, e)
		}
	}
	m.lookup = p.lookup
	if changed || !slices.Equal(m.members, p.members) {
		m.lookup = newLookup(c.Balance, m.members)
	}
	return m
}

// settle does what a change of membership leaves to do when no lock is held.
func (p *Pool) settle(gone []*Endpoint) {
	p.mu.Lock()
	p.unlock()
	if p.hooks.Detach != nil {
		for _, e := range gone {
			p.hooks.Detach(e)
		}
	}
	p.nudge()
}

// SetDrains says which present and future endpoints get no new leases. A key is a configured name, or an ip:port, which overrules its
// name. An endpoint whose drain ends starts slowly. The pool keeps the map.
func (p *Pool) SetDrains(drained map[string]bool) {
	now := p.hooks.Now()
	p.update.Lock()
	p.mu.Lock()
	p.drained = drained
	for _, e := range p.members {
		p.drainLocked(e, p.drains(e), now)
	}
	p.rebuildLocked(now)
	p.mu.Unlock()
	p.update.Unlock()
	p.settle(nil)
}

// drains reports whether e is to be drained. The caller holds update.
func (p *Pool) drains(e *Endpoint) bool {
	if drained, ok := p.drained[e.address]; ok {
		return drained
	}
	return p.drained[e.Name()]
}

func (p *Pool) drainLocked(e *Endpoint, draining bool, now mono.Time) {
	switch {
	case e.draining == draining:
		return
	case draining:
		p.noteLocked(DrainBegan, e, printable.Count(e.inflight.Load(), "request")+" and "+printable.Count(e.tunnels.Load(), "tunnel")+" are in progress")
	default:
		e.startSlowly(now)
		p.noteLocked(DrainEnded, e, "")
	}
	e.draining, e.since = draining, now
}

// Find returns the configured name of an ip:port. For a configured name, it also returns the present addresses.
func (p *Pool) Find(address string) (name string, resolved []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	names := map[string]string{}
	for _, e := range p.members {
		if names[e.address] = e.Name(); e.Name() == address {
			resolved = append(resolved, e.address)
		}
	}
	for _, e := range p.cfg.Endpoints {
		names[e.Address] = e.name()
		names[e.name()] = e.name()
	}
	if names[address] == "" {
		err = fmt.Errorf("pool %s has no endpoint %q; its endpoints are %s", p.name, address, cmp.Or(strings.Join(slices.Sorted(maps.Keys(names)), ", "), "none"))
	}
	return names[address], resolved, err
}
