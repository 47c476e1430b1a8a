package exposure

import (
	"weir/internal/config/routeset"
	"weir/internal/match/routing"
)

// This file finds the rewrites that lead to a path of another route, and that don't say whether they are meant to.

// checkRewrite reports the route j if judge: new_path would refuse one of its requests.
func (s *Audit) checkRewrite(j int) {
	open := &s.now.Routes[j]
	if !open.Rewrite.ChangesPath() || open.Rewrite.Judge != "" {
		return
	}
	paths := s.run().endpointPaths()
	compared := paths.Compared
	neighbors := paths.Neighbors(j)
	s.trials += paths.Compared - compared
	for _, n := range neighbors {
		if s.closesOtherServers(n.Route, j) {
			continue
		}
		if q, closedBy := s.findRewriteOnto(n, j); closedBy != nil {
			advice := "set `judge: new_path` in the `rewrite` section of " + open.Name + " to refuse such requests, or " +
				"`judge: client_path` to allow them"
			s.report(j, &s.now.Routes[closedBy.Route], closedBy.Lacks, q, advice)
			return
		}
	}
}

// closesOtherServers reports whether the route i only refuses, and its paths belong to other servers than those of the route j.
func (s *Audit) closesOtherServers(i, j int) (isElsewhere bool) {
	if !s.now.Routes[i].OnlyRefuses() {
		return false
	}
	servers := s.now.Servers()
	for _, around := range s.byMatch.FindMatch(&s.now.Routes[i].Match) {
		if routeset.Intersect(servers[around], servers[j]) {
			return false
		}
		isElsewhere = isElsewhere || (servers[around] != nil && s.now.Table().Covers(around, i))
	}
	return isElsewhere
}

// findRewriteOnto returns a request that the route j rewrites to a neighbor's path, and that judge: new_path would refuse.
func (s *Audit) findRewriteOnto(n routing.Neighbor, j int) (_ probe, closedBy *routing.Neighbor) {
	guard, open := &s.now.Routes[n.Route], &s.now.Routes[j]
	if !s.isSought(&n, open) {
		return probe{}, nil
	}
	p := protection{guard: guard, path: n.Path, limits: []string{n.Lacks}, successor: -1}
	for q, d := range s.requestsPast(&p, j) {
		// If the guard matches q and rewrites it alike, the order of the two routes decides, as it would without their rewrites.
		isMatterOfOrder := open.RewritesLike(guard) && s.run().matches(n.Route, q)
		if q.listener.Decides || len(d.applied) > 1 || isMatterOfOrder {
			continue
		}
		if closedBy = s.run().closedBy(j, q); closedBy != nil && s.isSought(closedBy, open) {
			return q, closedBy
		}
	}
	return probe{}, nil
}

// isSought reports whether a neighbor has something that open lacks, and that this audit is about.
func (s *Audit) isSought(n *routing.Neighbor, open *routeset.Route) bool {
	neighbor := &s.now.Routes[n.Route]
	lacksGuard := open.LackedGuard(neighbor) != "" && !neighbor.AdmitsAllAlike()
	return n.Lacks != "" && lacksGuard != s.seeksLimits
}
