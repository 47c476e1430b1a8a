package routing

import "weir/internal/match/route"

// This file keeps a rewrite from leading past another route's guards. It serves routes with judge: new_path.

// Neighbor is a route that has a say in some paths of a rewriting route's endpoints.
type Neighbor struct {
	Route int
	Path  string // This is the pattern of those paths.
	Lacks string // It names what the rewriting route lacks of this one's guards and limits, and may be empty.

	AnyHost bool // The endpoints may serve those paths for any host, so the route's hosts don't limit its guards.
}

// Rule adapts the neighbor's own rule to rewritten requests. ok is false if the neighbor decides nothing.
func (n Neighbor) Rule(own route.Rule, rewritesPaths bool) (_ route.Rule, ok bool) {
	isClosed := n.Lacks != ""
	if !isClosed && rewritesPaths { // Its pattern may be too wide for an exception.
		return own, false
	}
	own.Path = n.Path
	if isClosed && n.AnyHost {
		own.Hosts = nil
	}
	return own, true
}

// NewPathGuard knows which paths of a route's endpoints belong to other routes. It is immutable.
type NewPathGuard struct {
	requests  Requests
	route     *Route
	paths     PathSet
	neighbors []Neighbor // There is one for each rule of paths.
}

// NewPathGuard returns the guard for the route i, which must rewrite paths.
func (t *Router) NewPathGuard(i int, neighbors []Neighbor) (_ *NewPathGuard, err error) {
	g := &NewPathGuard{requests: t.requests, route: &t.Routes[i]}
	var rules []route.Rule
	for _, n := range neighbors {
		other := &t.Routes[n.Route]
		if rule, ok := n.Rule(other.Rule, other.NewPath != nil); ok {
			g.neighbors = append(g.neighbors, n)
			rules = append(rules, rule)
		}
	}
	if g.paths.Table, err = route.Compile(rules); err != nil {
		return nil, err
	}
	g.paths.Spellings = g.paths.Table.Spellings(func(rule int) bool {
		n := g.neighbors[rule]
		return n.Lacks != "" && !t.Routes[n.Route].ExactSpelling
	})
	return g, nil
}

// Judge rewrites a request's normalized path. closedBy is the neighbor that protects or limits the new path, or nil.
// The error says that the new path is invalid.
func (g *NewPathGuard) Judge(h route.Head, path string) (newPath string, closedBy *Neighbor, err error) {
	normalized, err := route.Normalize(nil, g.route.NewPath(path))
	if err != nil {
		return "", nil, err
	}
	m := g.requests.Match(h, g.paths, string(normalized), g.route.NewMethod)
	switch {
	case m.Rule >= 0 && g.neighbors[m.Rule].Lacks != "":
		closedBy = &g.neighbors[m.Rule]
	case m.Lookalikes != nil:
		closedBy = &g.neighbors[m.Lookalikes[0].Rule]
	}
	return m.Path, closedBy, nil
}
