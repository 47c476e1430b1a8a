package exposure

import (
	"fmt"
	"net/http"

	"weir/config/internal/routeset"
	"weir/internal/routing"
)

// This file finds the rewrites that lead to a path of another route, and that don't say whether they are meant to.

// checkRewrite reports the route j if judge: new_path would refuse one of its requests, or does refuse all of them.
func (s *audit) checkRewrite(j int) {
	open := &s.now.Routes[j]
	if !open.Rewrite.ChangesPath() || open.Rewrite.Judge == routeset.JudgeClientPath {
		return
	}
	paths := s.run().endpointPaths()
	compared := paths.Compared
	neighbors := paths.Neighbors(j)
	s.trials += paths.Compared - compared
	if open.Rewrite.Judge == routeset.JudgeNewPath {
		s.checkJudged(j, neighbors)
		return
	}
	for _, n := range neighbors {
		if q, closedBy := s.findRewriteOnto(n, j); closedBy != nil {
			advice := "set `judge: new_path` in the `rewrite` section of " + open.Name + " to refuse such requests, or " +
				"`judge: client_path` to allow them"
			if s.neighborBlockingAll(j, neighbors) != nil {
				advice = adviceIfAllAreClosed(open, closedBy)
			}
			s.report(j, &s.now.Routes[closedBy.Route], closedBy.Lacks, q, advice)
			return
		}
	}
}

// findRewriteOnto returns a request that the route j rewrites to a neighbor's path, and that judge: new_path would refuse.
func (s *audit) findRewriteOnto(n routing.Neighbor, j int) (_ probe, closedBy *routing.Neighbor) {
	guard, open := &s.now.Routes[n.Route], &s.now.Routes[j]
	if n.Lacks == "" {
		return probe{}, nil
	}
	p := protection{guard: guard, path: n.Path, limits: []string{n.Lacks}, successor: -1}
	for q, d := range s.requestsPast(&p, j) {
		// If the guard matches q and rewrites it alike, the order of the two routes decides, as it would without their rewrites.
		isMatterOfOrder := open.RewritesLike(guard) && s.run().matches(n.Route, q)
		if q.listener.Decides || len(d.applied) > 1 || isMatterOfOrder {
			continue
		}
		if closedBy = s.run().closedBy(j, q); closedBy != nil {
			return q, closedBy
		}
	}
	return probe{}, nil
}

// checkJudged reports the route j if judge: new_path leaves it no requests.
func (s *audit) checkJudged(j int, neighbors []routing.Neighbor) {
	n := s.neighborBlockingAll(j, neighbors)
	if n == nil {
		return
	}
	r, guard := &s.now.Routes[j], &s.now.Routes[n.Route]
	message := fmt.Sprintf("the route %s answers every request with 403, because its new paths would skip the %s of the route %s: %s",
		r.Name, n.Lacks, guard.Name, adviceIfAllAreClosed(r, n))
	s.found = append(s.found, Exposure{Route: j, Guard: guard.Name, Message: message})
}

// neighborBlockingAll returns a neighbor of the route j if judge: new_path refuses every probe, or else nil.
func (s *audit) neighborBlockingAll(j int, neighbors []routing.Neighbor) (closedBy *routing.Neighbor) {
	r := &s.now.Routes[j]
	if neighbors == nil || r.HasOpaqueRegex() && r.EndpointPattern() == "/*" {
		return nil
	}
	paths := s.paths.ownPaths(r)
	for _, n := range neighbors {
		if n.Lacks != "" {
			continue
		}
		for _, target := range s.paths.Common(n.Path, r.EndpointPattern()) {
			paths = append(paths[:len(paths):len(paths)], s.paths.sources(r, target)...)
		}
	}
	all := choices{hosts: hostsFor(r, r), methods: r.Match.Methods, conditions: []conditions{conditionsMatching(&r.Match)}}
	if all.methods == nil {
		all.methods = []string{http.MethodGet, s.otherMethod()}
	}
	for i := range s.now.Listeners {
		if l := &s.now.Listeners[i]; l.UsesRoutes && r.IsServedAt(l.Name) {
			all.listeners = append(all.listeners, l)
		}
	}
	isClosed := func(q probe) bool {
		closedBy = s.run().closedBy(j, q)
		return closedBy != nil
	}
	for _, path := range paths {
		if !all.each(probe{path: path}, isClosed) {
			return nil
		}
	}
	return closedBy
}

func adviceIfAllAreClosed(r *routeset.Route, n *routing.Neighbor) string {
	advice := fmt.Sprintf("change the path or rewrite of %s, or set `judge: client_path` in its `rewrite` section to allow these requests", r.Name)
	if n.Lacks == "refusal" {
		return advice
	}
	return "give both routes the same access controls and limits, " + advice
}
