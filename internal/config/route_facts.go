package config

import (
	"slices"

	"weir/internal/config/routeset"
	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// This file offers the gateway what package routeset works out.

// HasPath reports whether m matches only some paths.
func (m *Match) HasPath() bool { return m.Path != "" && m.Path != "/*" }

// ChangesPath reports whether endpoints may get another path than the client sent.
func (w *Rewrite) ChangesPath() bool { return w.plain().ChangesPath() }

// EndpointRule adapts r's rule to the requests that its endpoints get. isKnown is false if a rewrite may make any path.
func (r *Route) EndpointRule(rule route.Rule) (_ route.Rule, isKnown bool) {
	plain := r.plain()
	return plain.EndpointRule(rule)
}

// Applications finds the pools that run the same application, because they share a split, or because a canary route sends some of a
// later route's requests to one of them. It maps each such pool to one pool of its group. Other pools are not in the map.
// The caller must not change the result.
func (c *Config) Applications() map[string]string { return c.RouteSet().Applications() }

// ServersByRoute returns texts for each route's pools and servers. Routes that share a text may reach the same application.
// The caller must not change the result.
func (c *Config) ServersByRoute() [][]string { return c.RouteSet().Servers() }

// EndpointPaths compares the routes of a configuration by the paths that their endpoints get. It belongs to one goroutine.
type EndpointPaths struct{ paths *routeset.EndpointPaths }

// EndpointPaths returns the comparison for c.
func (c *Config) EndpointPaths() *EndpointPaths {
	everyPolicy := func(*Policy) bool { return true }
	return &EndpointPaths{paths: c.RouteSet().EndpointPaths(c.limitsByRoute(everyPolicy))}
}

// Neighbors returns, in order, the routes whose paths a route's rewrite may lead to.
func (e *EndpointPaths) Neighbors(i int) []routing.Neighbor { return e.paths.Neighbors(i) }

// RoutesRewritingOnto names the routes through which a path of another route may be reached past a block of that path.
func (c *Config) RoutesRewritingOnto(path string) (names []string) {
	hasPath := func(n routing.Neighbor) bool {
		return !c.Routes[n.Route].Rewrite.ChangesPath() && routeset.MayInclude(n.Path, path)
	}
	paths := c.EndpointPaths()
	for i := range c.Routes {
		if w := &c.Routes[i].Rewrite; w.ChangesPath() && w.Judge == "" && slices.ContainsFunc(paths.Neighbors(i), hasPath) {
			names = append(names, c.Routes[i].Name)
		}
	}
	return names
}
