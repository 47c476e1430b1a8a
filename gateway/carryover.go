package gateway

import (
	"slices"

	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
)

// This file decides which tunnels and event streams outlive a reload. Their access is checked separately, by judgeStream.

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
