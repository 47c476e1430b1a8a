// Package newpath keeps a rewrite from leading past another route's guards. It serves routes with judge: new_path.
package newpath

import (
	"weir/config"
	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
)

// Guard knows which paths of a route's endpoints belong to other routes. It is immutable.
type Guard struct {
	paths  request.PathSet
	closed []bool // It says, by rule, that the other route has guards or limits which this one lacks.
	method string // It is empty unless the rewrite sets the method.
}

var guardedElsewhere = verdict.Verdict{
	Reason: verdict.Forbidden,
	Detail: "this path is rewritten to a path that another route protects or limits",
}

// Compile returns the guard of a rewrite. The neighbors have indexes of routes and of rules.
func Compile(rewrite *config.Rewrite, neighbors []config.Neighbor, routes []config.Route, rules []route.Rule) (*Guard, error) {
	g := &Guard{method: rewrite.Method}
	neighbors, own := config.NeighborRules(neighbors, routes, rules)
	var loose []bool
	for _, n := range neighbors {
		isClosed := n.Lacks != ""
		g.closed = append(g.closed, isClosed)
		loose = append(loose, isClosed && !routes[n.Route].Match.ExactSpelling)
	}
	var err error
	if g.paths.Table, err = route.Compile(own); err != nil {
		return nil, err
	}
	g.paths.Spellings = g.paths.Table.Spellings(func(rule int) bool { return loose[rule] })
	return g, nil
}

// Judge refuses a request whose rewritten path another route guards. It returns the client's path and the new one.
func (g *Guard) Judge(r *request.Request, rewritten []byte) (*[2]string, verdict.Verdict) {
	normalized, err := route.Normalize(nil, rewritten)
	if err != nil {
		return nil, verdict.Bad("the route's rewrite produces an invalid path for this request")
	}
	m := g.paths.Match(r, string(normalized), g.method)
	paths := &[2]string{r.Path(), m.Path}
	if m.Rule >= 0 && g.closed[m.Rule] || m.Lookalikes != nil {
		return paths, guardedElsewhere
	}
	return paths, verdict.Verdict{}
}
