package gateway

import (
	"slices"

	"weir/gateway/pool"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
)

// This file decides which streams outlive a reload or a drain. Their access is checked separately, by judgeStream.

// carryStreamsOver moves the open streams to their listeners and routes in next, and ends those that have no route there.
func (g *Gateway) carryStreamsOver(previous, next *Snapshot) {
	before, after := previous.routeIndexes(), next.routeIndexes()
	shareServers := func(former, current string) bool {
		servers := next.Conf.ServersByRoute()[after[current]]
		i, isKnown := before[former]
		if !isKnown { // An earlier reload renamed the route before the response began.
			return len(servers) > 0
		}
		return slices.ContainsFunc(previous.Conf.ServersByRoute()[i], func(s string) bool { return slices.Contains(servers, s) })
	}
	g.tunnels.Relocate(next.Rules, renamedListeners(previous, next), func(r *request.Request, route string) string {
		r.Route = ""
		m, _ := next.Match(r)
		switch {
		case m.Route == nil:
			return ""
		case m.Route.Conf.Name != route && shareServers(route, m.Route.Conf.Name):
			return m.Route.Conf.Name
		}
		return route // Even if new requests go elsewhere, the stream continues while its route exists.
	})
	isGone := func(p tunnel.Place) bool {
		_, exists := after[p.Route]
		return !exists
	}
	g.tunnels.Farewell(isGone, next.Conf.ShutdownTimeout, tunnel.Reload)
}

// CloseStreams ends the tunnels, subscriptions and gRPC streams without a deadline that a pool has open to one server, as if a
// reload had removed it. address may also be the endpoint's name. It returns their number and doesn't wait. A further call
// affects only the streams that have opened since.
func (g *Gateway) CloseStreams(poolName, address string) int {
	return g.tunnels.CloseStreams(func(s pool.Server) bool {
		return s.Pool == poolName && (s.Address == address || s.Name == address)
	})
}

// OpenStreams returns how many streams CloseStreams would end, by the names of pools and then by the addresses of servers.
// It includes streams that began under a pool's former name.
func (g *Gateway) OpenStreams() map[string]map[string]int {
	byPool := map[string]map[string]int{}
	for s, n := range g.tunnels.CountByServer() {
		if byPool[s.Pool] == nil {
			byPool[s.Pool] = map[string]int{}
		}
		byPool[s.Pool][s.Address] += n
	}
	return byPool
}

// routeIndexes returns the position of each route in s.Conf by its name.
func (s *Snapshot) routeIndexes() map[string]int {
	byName := make(map[string]int, len(s.Conf.Routes))
	for i := range s.Conf.Routes {
		byName[s.Conf.Routes[i].Name] = i
	}
	return byName
}

// renamedListeners maps the names of listeners in previous to the names that their addresses have in next.
func renamedListeners(previous, next *Snapshot) map[string]string {
	names := map[string]string{}
	for _, was := range previous.listeners {
		for _, now := range next.listeners {
			if now.Address == was.Address {
				names[was.Name] = now.Name
			}
		}
	}
	return names
}
