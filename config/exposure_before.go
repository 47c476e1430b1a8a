package config

import "slices"

// This file finds out whether a request already got through before the edit. Only new exposures are reported.

// wasOpen reports whether the previous configuration forwarded q without what it now lacks, or with the access controls of the
// same routes as now. An edit of those is deliberate, unless it removes them all.
func (s *exposureSearch) wasOpen(q probe, now delivery, p *protection) (was delivery, ok bool) {
	q.skipsPages = true
	was, isForwarded := s.before().deliver(q)
	protected := func(r *Route) bool {
		isSame := func(current *Route) bool {
			return current.Name == r.Name && (r.admitsAnyone() || !current.admitsAnyone())
		}
		return !slices.ContainsFunc(now.applied, isSame) && s.hadWhatIsLacking(r, now, p, q.listener)
	}
	return was, isForwarded && !slices.ContainsFunc(was.applied, protected)
}

// hadWhatIsLacking reports whether the previous route r had those limits or access controls of p that a current delivery lacks.
func (s *exposureSearch) hadWhatIsLacking(r *Route, now delivery, p *protection, l *Listener) bool {
	if open := &s.now.Routes[now.route]; s.lacksOnlyALimit(open, p) {
		return r == p.guard || slices.Contains(s.hadLimits[r.Name], s.lackedLimit(open, p))
	}
	return !s.was.skips(r, p.guard, l) || p.isReplacedBy(r)
}

// hasReached reports whether q already reached the same path on the application's servers.
func (s *exposureSearch) hasReached(q probe, now delivery, p *protection) bool {
	was, wasOpen := s.wasOpen(q, now, p)
	return wasOpen && s.hasDestination(was, now, p)
}

// hasDestination reports whether a previous delivery went to the path of a current one, on the servers of p's application.
func (s *exposureSearch) hasDestination(was, now delivery, p *protection) bool {
	return was.path == now.path && intersect(s.was.placesOf(was.route), p.servers)
}

// wasPublic reports whether the guard's own site left such a request open, for example because it protects only some methods.
func (s *exposureSearch) wasPublic(q probe, now delivery, p *protection) bool {
	open := &s.now.Routes[now.route]
	was, isForwarded := s.before().deliver(s.atGuard(q, now, p))
	isStricter := func(r *Route) bool { return lackedGuard(open, r) != "" || s.hadWhatIsLacking(r, now, p, q.listener) }
	return isForwarded && s.hasDestination(was, now, p) && !slices.ContainsFunc(was.applied, isStricter)
}

// wasReported reports whether the current route j already served a retired path that its guard has given up on all servers.
// That was reported, and the application may no longer have the path.
func (s *exposureSearch) wasReported(j int, p *protection) bool {
	if !intersect(s.formerServers(j), p.servers) {
		return false
	}
	former := &s.was.Routes[s.predecessors[j]]
	servedIt := encloses(former.endpointPattern(), p.path) && !p.isReplacedBy(former)
	return servedIt && (p.movedTo == nil || intersect(p.movedTo, p.servers))
}
