package routing

import (
	"errors"
	"slices"

	"weir/internal/match/route"
)

// This file keeps a path that is passed on untouched from leading past another route's guards. It serves routes with raw_path.

// ErrLeavesRoute refuses a path that climbs out of its route. The endpoint may have paths there that no route publishes.
var ErrLeavesRoute = errors.New("the path leaves its route if the endpoint resolves its dot segments")

// Readings says what an endpoint may make of a raw path.
type Readings struct {
	Paths  []string // These are normalized. Limits go by the first.
	Others []int    // These routes take some of the paths, so their guards and limits count too.
}

// JudgeRaw finds the routes that have a say in a request which own passes on untouched. With byPool, routes to other servers don't
// count, unless they only refuse. JudgeRaw leaves h as it was.
func (t *Router) JudgeRaw(h route.Respellable, own *Route, p *RawPath, byPool bool) (found Readings, err error) {
	if found.Paths, err = p.readings(); err != nil {
		return Readings{}, err
	}
	defer h.SetPath(h.Path())
	climbs := p.Climbs()
	isOwn := func(n int) bool { return &t.Routes[n] == own }
	for i, path := range found.Paths {
		h.SetPath(route.Fold(path))
		var takers []int
		first := t.Table.Match(h)
		if first >= 0 {
			takers = append(takers, first)
		}
		for _, l := range t.Spellings.Find(h, first) {
			takers = append(takers, l.Rule)
			if i == 0 && isOwn(l.Rule) { // Limits go by the route's spelling.
				found.Paths[0] = l.Path
			}
		}
		if !slices.ContainsFunc(takers, isOwn) {
			if climbs {
				return Readings{}, ErrLeavesRoute
			}
			takers = append(takers, t.indirect.takers(h, own)...)
		}
		for _, n := range takers {
			other := &t.Routes[n]
			counts := !byPool || other.OnlyRefuses || own.sharesServers(other)
			if counts && other != own && !slices.Contains(found.Others, n) {
				found.Others = append(found.Others, n)
			}
		}
	}
	return found, nil
}

func (r *Route) sharesServers(other *Route) bool {
	return r.SharesEndpoints(other) || intersect(r.Servers, other.Servers)
}

// indirectPaths holds the endpoints' paths that routes guard or limit under another path or host.
type indirectPaths struct {
	PathSet
	all    []Route
	routes []int // There is one for each rule.
}

// compileIndirectPaths returns nil if no route has raw_path.
func (t *Router) compileIndirectPaths() (_ *indirectPaths, err error) {
	if !slices.ContainsFunc(t.Routes, func(r Route) bool { return r.RawPath }) {
		return nil, nil
	}
	p := &indirectPaths{all: t.Routes}
	var rules []route.Rule
	for i := range t.Routes {
		r := &t.Routes[i]
		isIndirect := r.NewPath != nil || len(r.Rule.Hosts) > 0
		if !isIndirect || !r.HasPool || !r.IsGuarded && !r.IsLimited {
			continue
		}
		rule, isKnown := r.EndpointRule(r.Rule)
		if !isKnown { // Its paths can't be told from others', so validate warns.
			continue
		}
		if rule.Path != "" && rule.Path != "/*" { // The endpoint serves the path for any host.
			rule.Hosts = nil
		}
		rules = append(rules, rule)
		p.routes = append(p.routes, i)
	}
	if p.Table, err = route.Compile(rules); err != nil {
		return nil, err
	}
	p.Spellings = p.Table.Spellings(func(n int) bool { return !t.Routes[p.routes[n]].ExactSpelling })
	return p, nil
}

// takers returns the routes that send h's path, in any spelling, to the servers of own.
func (p *indirectPaths) takers(h route.Respellable, own *Route) (routes []int) {
	for n, i := range p.routes {
		if p.Table.Matches(n, h) {
			routes = append(routes, i)
		}
	}
	for _, l := range p.Spellings.Find(h, -1) {
		routes = append(routes, p.routes[l.Rule])
	}
	return slices.DeleteFunc(routes, func(i int) bool { return !own.sharesServers(&p.all[i]) })
}
