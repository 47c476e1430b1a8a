package exposure

import (
	"cmp"
	"slices"

	"weir/internal/config/routeset"
	"weir/internal/match/route"
)

// This file decides whether a request that gets past a protection reaches its application, and didn't before the edit.

// isException reports whether the current route j is a harmless exception to a guard that is still there. It is not harmless if it
// opens a part of the guard's application to anybody, or repeats the guard's access controls and lacks a limit
// on the same servers.
func (s *comparison) isException(j int, q probe, p *protection) bool {
	open := &s.now.Routes[j]
	if s.lacksOnlyALimit(open, p) {
		return s.isNewLimitedService(j, q, p)
	}
	if p.successor < 0 {
		return false
	}
	guard, table := &s.now.Routes[p.successor], s.now.Table()
	refusesTheRest := guard.OnlyRefuses() && !guard.Match.HasPath()
	mayShareServers := open.OnlyDecides || routeset.Intersect(s.now.Servers()[j], p.movedTo)
	_, wasHidden := s.was.Hidden()[p.at] // The edit may only bring both routes back.
	if open.AdmitsAnyone() && mayShareServers && !refusesTheRest && !wasHidden {
		return false
	}
	isPart := open.EndpointPattern() != "/*" && routeset.Encloses(p.path, open.EndpointPattern())
	if isPart && !guard.IsGuarded() { // The gateway lets any host publish a part of an internal path.
		return true
	}
	hasHost := guard.Match.Hosts == nil || table.NamesHost(p.successor, q.host)
	hasNarrowerPath := isPart || open.Match.HasPath() && routeset.Encloses(p.guard.Match.Path, open.Match.Path)
	hasNarrowerMatch := guard.Match.Listeners == nil && guard.Match.When == "" && j < p.successor && table.Covers(p.successor, j)
	return hasHost && hasNarrowerPath || hasNarrowerMatch
}

// isNewLimitedService reports whether the current route j is new, has other servers than p's application, and has an enforced policy.
// That policy takes the place of p's policies, but not of a price or of a plan's exclusion.
func (s *comparison) isNewLimitedService(j int, q probe, p *protection) bool {
	servers := s.now.Servers()[j]
	if s.predecessors[j] >= 0 || len(servers) == 0 {
		return false
	}

	// If weir only decides, the other proxy chooses the servers.
	if q.listener.Decides || routeset.Intersect(servers, p.servers) || routeset.Intersect(servers, p.movedTo) {
		return false
	}
	own := s.now.Limits[s.now.Routes[j].Name]
	isNoPolicy := func(limit string) bool { return s.now.PolicyKinds[limit] == "" && s.was.PolicyKinds[limit] == "" }
	isEnforced := func(limit string) bool { return s.now.Enforced[limit] }
	return slices.ContainsFunc(own, isEnforced) && !slices.ContainsFunc(without(p.limits, own), isNoPolicy)
}

// isGuardsRequest reports whether the guard took q, perhaps in another spelling, and q newly reaches the application.
func (s *comparison) isGuardsRequest(q probe, now delivery, p *protection) bool {
	if !s.before().takes(p.at, q) {
		return false
	}
	endsOutage := p.guard.ReportsAnOutage() && slices.ContainsFunc(now.applied, (*routeset.Route).IsProtected)
	if endsOutage || !s.takesOver(now, q, p) {
		return false
	}
	_, wasOpen := s.wasOpen(q, now, p)
	return !wasOpen
}

// takesOver reports whether the route that now gets the guard's request q may lead to the same application.
func (s *comparison) takesOver(now delivery, q probe, p *protection) bool {
	servers := s.now.Servers()[now.route]
	switch {
	case p.guard.OnlyRefuses(), q.listener.Decides:
		return true
	case routeset.Intersect(servers, p.servers): // A guard that is still there may have moved to another prefix, along with its site.
		return p.successor < 0 || now.path == s.paths.rewritten(p.guard, q.plain)
	}
	return routeset.Intersect(s.sourceServers(now.route), p.servers)
}

// sourceServers returns the servers that got the requests of the current route j. A new route for a path may split a service off them.
func (s *comparison) sourceServers(j int) []string {
	m := &s.now.Routes[j].Match
	if s.predecessors[j] >= 0 || !m.HasPath() {
		return s.formerServers(j)
	}
	i := s.was.Table().Match(m.Sample(cmp.Or(s.paths.Common(m.Path, "")...)))
	if i < 0 {
		return nil
	}
	return s.was.Servers()[i]
}

// isOtherRequest reports whether q newly reaches p's path on the application's servers. Such a request has another host, method
// or path than the guard's, or goes to servers that the guard has left.
func (s *comparison) isOtherRequest(q probe, now delivery, p *protection) bool {
	open := &s.now.Routes[now.route]
	isSamePath := route.Loosen(s.paths.rewritten(open, q.path)) == route.Loosen(now.path)
	if !isSamePath || !s.paths.Matches(p.path, now.path) {
		return false
	}
	publishesAPart := p.successor < 0 && p.path == "/*" && open.EndpointPattern() != "/*" // The application may be gone.
	isForOthers := p.isForAnotherSite(open) || slices.ContainsFunc(now.applied, p.isReplacedBy)
	if !s.leadsToApplication(now.route, p) || publishesAPart || isForOthers {
		return false
	}
	if was, wasOpen := s.wasOpen(q, now, p); wasOpen && s.hasDestination(was, now, p) {
		return false
	}
	return !s.wasPublic(q, now, p)
}

// leadsToApplication reports whether the current route j uses servers of p's application, or has moved away from them.
func (s *comparison) leadsToApplication(j int, p *protection) bool {
	followsMove := routeset.Intersect(s.now.Servers()[j], p.movedTo) || routeset.Intersect(s.formerServers(j), p.servers)
	return routeset.Intersect(placesOf(s.now.Set, j), p.servers) || followsMove
}

// wasOpen reports whether the previous configuration forwarded q without what it now lacks, or with the access controls of the
// same routes as now. An edit of those is deliberate, unless it removes them all.
func (s *comparison) wasOpen(q probe, now delivery, p *protection) (was delivery, ok bool) {
	q.skipsPages = true
	was, isForwarded := s.before().deliver(q)
	protected := func(r *routeset.Route) bool {
		isSame := func(current *routeset.Route) bool {
			return current.Name == r.Name && (r.AdmitsAnyone() || !current.AdmitsAnyone())
		}
		return !slices.ContainsFunc(now.applied, isSame) && s.hadWhatIsLacking(r, now, p, q.listener)
	}
	return was, isForwarded && !slices.ContainsFunc(was.applied, protected)
}

// hadWhatIsLacking reports whether the previous route r had those limits or access controls of p that a current delivery lacks.
func (s *comparison) hadWhatIsLacking(r *routeset.Route, now delivery, p *protection, l *routeset.Listener) bool {
	if open := &s.now.Routes[now.route]; s.lacksOnlyALimit(open, p) {
		return r == p.guard || slices.Contains(s.was.Limits[r.Name], s.lackedLimit(open, p))
	}
	return !s.was.Skips(r, p.guard, l) || p.isReplacedBy(r)
}

// hasDestination reports whether a previous delivery went to the path of a current one, on the servers of p's application.
func (s *comparison) hasDestination(was, now delivery, p *protection) bool {
	return was.path == now.path && routeset.Intersect(placesOf(s.was.Set, was.route), p.servers)
}

// wasPublic reports whether the guard's own site left such a request open, for example because it protects only some methods.
func (s *comparison) wasPublic(q probe, now delivery, p *protection) bool {
	open := &s.now.Routes[now.route]
	was, isForwarded := s.before().deliver(s.atGuard(q, now, p))
	isStricter := func(r *routeset.Route) bool {
		return open.LackedGuard(r) != "" || s.hadWhatIsLacking(r, now, p, q.listener)
	}
	return isForwarded && s.hasDestination(was, now, p) && !slices.ContainsFunc(was.applied, isStricter)
}
