package gateway

import (
	"fmt"
	"sync"

	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
	"weir/internal/blocklist"
)

// This file judges the path that a rewrite makes, on routes with judge: new_path.

// newPathGuard knows which paths of a route's endpoints belong to other routes.
type newPathGuard struct {
	table     *route.Table
	spellings *route.Spellings
	closed    []bool // It says, by rule, that the other route has guards or limits which this one lacks.
}

var guardedElsewhere = verdict.Verdict{
	Reason: verdict.Forbidden,
	Detail: "this path is rewritten to one that another route guards or limits",
}

// compileNewPathGuards gives each such route its guard. rules are those of all routes.
func (s *Snapshot) compileNewPathGuards(rules []route.Rule) (err error) {
	paths := sync.OnceValue(s.Conf.EndpointPaths)
	for i, r := range s.Routes {
		if r.Conf.Rewrite.Judge != "new_path" || !r.Conf.Rewrite.ChangesPath() {
			continue
		}
		g := new(newPathGuard)
		var own []route.Rule
		var loose []bool
		for _, n := range paths().Neighbors(i) {
			rule, other := rules[n.Route], s.Routes[n.Route].Conf
			isClosed := n.Lacks != ""
			if !isClosed && other.Rewrite.ChangesPath() { // Its pattern may be too wide for an exception.
				continue
			}
			isWholeSite := n.Path == "/*" && r.Conf.Rewrite.Host == ""
			if isClosed && !isWholeSite { // The endpoint may serve the path for any host.
				rule.Hosts = nil
			}
			rule.Path = n.Path
			own = append(own, rule)
			g.closed = append(g.closed, isClosed)
			loose = append(loose, isClosed && !other.Match.ExactSpelling)
		}
		if g.table, err = route.Compile(own); err != nil {
			return fmt.Errorf("route %s: %w", r.Conf.Name, err)
		}
		g.spellings = g.table.Spellings(func(rule int) bool { return loose[rule] })
		r.newPathGuard = g
	}
	return nil
}

// judgeNewPath refuses a request whose rewritten path another route guards. Otherwise it notes both paths for admitPaths.
func (m *Match) judgeNewPath(r *request.Request) verdict.Verdict {
	rewritten, err := route.Normalize(nil, m.Route.Transform.NewPath(r.NormalPath))
	if err != nil {
		return verdict.Bad("the route's rewrite makes an invalid path of this one")
	}
	g, method := m.Route.newPathGuard, m.Route.Conf.Rewrite.Method
	normal, path := r.NormalPath, r.Path()
	r.NormalPath = string(rewritten)
	n, _ := r.Match(g.table, method)
	isClosed := n >= 0 && g.closed[n] || r.Lookalikes(g.spellings, n, method) != nil
	m.paths = &[2]string{path, r.Path()}
	r.NormalPath = normal
	r.SetPath(path)
	if isClosed {
		return guardedElsewhere
	}
	return verdict.Verdict{}
}

// admitPaths is AdmitCaller for each path that is judged. It leaves the request with the one that limits go by.
func (s *Snapshot) admitPaths(r *request.Request, m *Match) (v verdict.Verdict, block *blocklist.Block) {
	if m.paths == nil {
		return s.AdmitCaller(r)
	}
	for _, path := range m.paths {
		r.SetPath(path)
		for i := range r.Rules.Dimensions {
			if r.Rules.Dimensions[i].IsPath() {
				r.SetDimension(i, path)
			}
		}
		if v, block = s.AdmitCaller(r); v.Refuses() {
			break
		}
	}
	return v, block
}
