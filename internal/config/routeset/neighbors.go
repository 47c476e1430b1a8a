package routeset

import (
	"slices"
	"strings"

	"weir/internal/match/routing"
)

// This file works out which paths each route sends to its endpoints, and which of them a rewrite must not lead to.

// EndpointPaths compares routes by the paths that their endpoints get. It belongs to one goroutine.
type EndpointPaths struct {
	Compared int // Neighbors has looked at this many pairs.

	routes   []Route
	patterns []string // They are by route, as are servers.
	servers  [][]string
	byServer ServerIndex
	refusing Index
	limits   Limits
}

// EndpointPaths returns the comparison for s.
func (s *Set) EndpointPaths(limits Limits) *EndpointPaths {
	e := &EndpointPaths{routes: s.Routes, servers: s.Servers(), byServer: ServerIndex{}, limits: limits}
	for i := range s.Routes {
		pattern := s.Routes[i].EndpointPattern()
		e.patterns = append(e.patterns, pattern)
		e.byServer.Add(e.servers[i], enclosingPrefix(pattern), i)
		if s.Routes[i].OnlyRefuses() && pattern != "/*" { // A last route that refuses is meant to have exceptions.
			e.refusing.add(enclosingPrefix(pattern), selector{}, i)
		}
	}
	return e
}

// Neighbors returns, in order, the routes whose paths a route's rewrite may lead to.
func (e *EndpointPaths) Neighbors(i int) (all []routing.Neighbor) {
	if e.servers[i] == nil {
		return nil
	}
	r := &e.routes[i]
	prefix := enclosingPrefix(e.patterns[i]) // An encoded slash may turn one parameter into several segments.
	others := append(e.byServer.Find(e.servers[i], prefix), e.refusing.find(prefix, selector{})...)
	slices.Sort(others)
	e.Compared += len(others)
	for _, j := range slices.Compact(others) {
		if j == i || !e.mayMeet(i, j) {
			continue
		}
		other := &e.routes[j]
		isWholeSite := e.patterns[j] == "/*" && r.Rewrite.Host == "" && !other.mountsAnApplication()
		all = append(all, routing.Neighbor{Route: j, Path: e.patterns[j], Lacks: r.Lacks(other, e.limits), AnyHost: !isWholeSite})
	}
	return all
}

// mayMeet reports whether the route i may send a path that the route j has a say in.
func (e *EndpointPaths) mayMeet(i, j int) bool {
	r, other := &e.routes[i], &e.routes[j]
	if r.Match.Listeners != nil && other.Match.Listeners != nil && !Intersect(r.Match.Listeners, other.Match.Listeners) {
		return false
	}
	if e.patterns[j] == "/*" { // A narrower path is a deliberate exception, and a regular expression's result is unknown.
		isSibling := other.Rewrite.ChangesPath() && r.LackedGuard(other) == "" // Two prefixes may have different limits.
		isOtherSite := other.Match.Hosts != nil && r.Rewrite.Host == "" && !Intersect(other.Match.Hosts, r.Match.Hosts)
		if r.Match.Hosts == nil && (i < j || other.Rewrite.ChangesPath()) { // It takes requests for that site too.
			isOtherSite = false
		}
		if other.mountsAnApplication() {
			isOtherSite = false
		}
		return e.patterns[i] == "/*" && !other.HasOpaqueRegex() && !isSibling && !isOtherSite
	}
	if other.OnlyRefuses() {
		own := FixedStart(r.Match.Path)
		refusesOwnPath := own != "/" && strings.HasPrefix(FixedStart(other.Match.Path), own) && r.stripsAPrefix()
		sameHosts := other.Match.Hosts == nil || r.Match.Hosts == nil || Intersect(other.Match.Hosts, r.Match.Hosts)
		if refusesOwnPath || !sameHosts {
			return false
		}
	}
	return MayInclude(e.patterns[i], e.patterns[j]) || MayInclude(e.patterns[j], e.patterns[i])
}
