package pool

import (
	"slices"
	"strings"
)

// This file recognizes a server in a later configuration, so that a reload can tell whether its streams may stay.

// Server identifies the endpoint at the other end of a stream.
type Server struct {
	Pool    string
	Name    string // host:port, as configured or discovered
	Address string // the address that was dialed

	origin string // the entry in the configuration that it comes from; see Pool.originOf
}

// Server returns the endpoint of the current attempt.
func (v *Visit) Server() Server {
	e := v.lease.Endpoint()
	return v.Pool.server(e.Name(), e.Address())
}

func (p *Pool) server(name, address string) Server {
	return Server{Pool: p.Name, Name: name, Address: address, origin: p.originOf(name)}
}

// originOf returns the pool's discovery source, or else the endpoint's name.
func (p *Pool) originOf(name string) string {
	switch d := p.Conf.Discovery; {
	case d != nil && d.Kubernetes != nil:
		return p.watcher.String() + " " + d.Kubernetes.APIServer
	case d != nil:
		return p.watcher.String()
	case strings.HasPrefix(name, "unix:"):
		return name
	}
	return strings.ToLower(name)
}

// Servers lists the servers of one configuration. It is immutable.
type Servers struct {
	poolsByOrigin map[string][]string
	byAddress     map[string][]Server // the addresses at the time of the reload
}

// Servers returns the servers of an installed set.
func (s *Set) Servers() *Servers {
	all := &Servers{poolsByOrigin: map[string][]string{}, byAddress: map[string][]Server{}}
	for _, p := range s.pools {
		list := func(origin string) { all.poolsByOrigin[origin] = append(all.poolsByOrigin[origin], p.Name) }
		if p.watcher != nil {
			list(p.originOf(""))
		}
		for _, e := range p.balance.Endpoints {
			list(p.originOf(e.Address))
		}
		for _, e := range p.balancer.Stats().Endpoints {
			all.byAddress[e.Address] = append(all.byAddress[e.Address], p.server(e.Name, e.Address))
		}
	}
	return all
}

// Find returns a server of this or an earlier configuration as this one has it. It reports false if no pool has the server.
// A server stays while a pool has its host name or its discovery source, even if those now lead to other addresses.
func (s *Servers) Find(was Server) (now Server, isListed bool) {
	pools, sameAddress := s.poolsByOrigin[was.origin], s.byAddress[was.Address]
	inOwnPool := slices.IndexFunc(sameAddress, func(other Server) bool { return other.Pool == was.Pool })
	switch {
	case slices.Contains(pools, was.Pool):
		return was, true
	case inOwnPool >= 0:
		return sameAddress[inOwnPool], true
	case len(pools) > 0:
		was.Pool = pools[0]
		return was, true
	case len(sameAddress) > 0:
		return sameAddress[0], true
	}
	return was, false
}
