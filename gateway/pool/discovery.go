package pool

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/balancer"
	"weir/gateway/pool/discovery"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/socket"
)

// lookUpTimeout is how long a configuration waits for the first look-ups of its endpoints.
const lookUpTimeout = 5 * time.Second

// bindWatcher gives p the watcher of its active version if their discovery is the same, or else a new one.
func (r *Registry) bindWatcher(p *Pool, s *Set) {
	d := p.Conf.Discovery
	if d == nil {
		return
	}
	active := p.activeVersion()
	if active != nil && reflect.DeepEqual(active.Conf.Discovery, d) {
		p.watcher = active.watcher
		return
	}
	log := r.log.With("pool", p.Name)
	shared := p.state
	p.watcher = discovery.NewWatcher(newSource(d, r.log), log, func() {
		if err := shared.reapply(); err != nil {
			log.Error("BUG: discovered endpoints cannot be installed", "error", err)
		}
	})
	if active != nil {
		p.watcher.Inherit(active.watcher)
	}
	s.watchers = append(s.watchers, p.watcher)
}

// newSource returns the source that d describes.
func newSource(d *config.Discovery, log *slog.Logger) discovery.Source {
	if c := d.SRV; c != nil {
		return discovery.SRV(discovery.SRVOptions{Name: c.Name, Nameserver: c.Nameserver, Refresh: c.Refresh})
	}
	c := d.Kubernetes
	return discovery.Kubernetes(discovery.KubernetesOptions{
		Service:   c.Service,
		Namespace: c.Namespace,
		Port:      c.Port,
		Family:    c.Family,
		APIServer: c.APIServer,
		TokenFile: c.TokenFile,
		CA:        c.CA,
		Cert:      c.Cert,
		Key:       c.Key,
		Log:       log,
	})
}

// activeVersion returns the installed version of the pool, or nil.
func (s *state) activeVersion() *Pool {
	s.applying.Lock()
	defer s.applying.Unlock()
	return s.active
}

// reapply gives the installed version of the pool its latest endpoints.
func (s *state) reapply() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if s.active == nil {
		return nil
	}
	return s.active.applyLocked(mono.Now())
}

// endpointConfigs returns the pool's endpoints, as configured or as last discovered.
func (p *Pool) endpointConfigs() (all []balancer.EndpointConfig) {
	if p.watcher == nil {
		return p.balance.Endpoints
	}
	for _, e := range p.watcher.State().Endpoints {
		all = append(all, balancer.EndpointConfig{
			Address:  e.Address.String(),
			Name:     net.JoinHostPort(e.Host, strconv.Itoa(int(e.Address.Port()))),
			Weight:   e.Weight,
			Zone:     e.Zone,
			Priority: e.Priority,
		})
	}
	return all
}

// stats returns the balancer's snapshot, with the state of discovery among its look-ups.
func (p *Pool) stats() balancer.PoolStats {
	s := p.balancer.Stats()
	if p.watcher != nil {
		found := p.watcher.State()
		s.Lookups = append(s.Lookups, balancer.LookupStats{Source: p.watcher.String(), Problem: found.Problem, Stale: found.Stale})
	}
	return s
}

// LookUp finds the endpoints of the host names and discovery sources that are new in s, so that s can serve requests as soon
// as it is installed. It waits until each first look-up has ended, for 5 s at most, and returns a warning for each that
// has failed. It also tests the address families of new names. Call it between Compile and Install.
func (r *Registry) LookUp(ctx context.Context, s *Set) (warnings config.Faults) {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	isNew := map[*discovery.Watcher]bool{}
	for _, w := range s.watchers {
		isNew[w] = true
		w.Start()
	}
	type answer struct {
		addresses []netip.Addr
		err       error
	}
	answers := map[string]*answer{}
	newHosts := map[*Pool][]string{}
	var lookups sync.WaitGroup
	for _, p := range s.pools {
		newHosts[p] = p.newHosts()
		for _, host := range newHosts[p] {
			if answers[host] == nil {
				a := new(answer)
				answers[host] = a
				lookups.Go(func() { a.addresses, a.err = r.lookUpHost(ctx, host, nil) })
			}
		}
	}
	lookups.Wait()

	warn := func(p *Pool, source string, problem any) {
		warnings = append(warnings, config.Fault{Message: fmt.Sprintf("pool %s: %s: %v", p.Name, source, problem)})
	}
	for _, p := range s.pools {
		p.balance.Resolved = map[string][]netip.Addr{}
		for _, host := range newHosts[p] {
			a := answers[host]
			p.balance.Resolved[host] = a.addresses
			p.resolved.Record(host, a.addresses, a.err)
			if a.err != nil {
				warn(p, host, a.err)
			}
		}
		lookups.Go(func() { p.resolved.TestNew(ctx, p.names) })
		if isNew[p.watcher] {
			p.watcher.Await(ctx)
			if problem := p.watcher.State().Problem; problem != "" {
				warn(p, p.watcher.String(), problem)
			}
		}
	}
	lookups.Wait()
	return warnings
}

// newHosts returns the host names of p that its active version lacks.
func (p *Pool) newHosts() []string {
	hosts := p.hosts()
	if active := p.activeVersion(); active != nil {
		known := active.hosts()
		hosts = slices.DeleteFunc(hosts, func(host string) bool { return slices.Contains(known, host) })
	}
	return hosts
}

// hosts returns the host names among the configured endpoints, each once.
func (p *Pool) hosts() (hosts []string) {
	for _, name := range p.names {
		host, _, _ := net.SplitHostPort(name)
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// hasHostName reports whether a valid endpoint address needs a look-up.
func hasHostName(address string) bool {
	if _, ok := socket.UnixPath(address); ok {
		return false
	}
	host, _, _ := net.SplitHostPort(address)
	_, err := netip.ParseAddr(host)
	return err != nil
}

// lookUpHost resolves a host name. previous is its last answer.
func (r *Registry) lookUpHost(ctx context.Context, host string, previous []netip.Addr) ([]netip.Addr, error) {
	if r.resolve == nil {
		return discovery.LookupHost(ctx, host, previous)
	}
	found, err := r.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	return discovery.ParseAddresses(found), nil
}
