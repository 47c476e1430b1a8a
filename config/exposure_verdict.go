package config

import (
	"cmp"
	"slices"
	"strings"

	"weir/config/internal/sample"
	"weir/gateway/route"
)

// exposureKind says how a request gets around a protection.
type exposureKind int

const (
	notExposed   exposureKind = iota
	fallThrough               // The guard took the request, perhaps in another spelling.
	otherRequest              // The request has another host, method or path, or goes to servers that the guard has left.
)

// exposureOf says how the current route j newly exposes p to q.
func (s *exposureSearch) exposureOf(q probe, j int, p *protection) exposureKind {
	now, isForwarded := s.after().deliver(q)
	protects := func(r *Route) bool { return !s.skipsNow(r, p, q.listener) }
	switch {
	case !isForwarded || now.route != j || slices.ContainsFunc(now.applied, protects) || s.isException(j, q, p):
		return notExposed
	case s.fallsThrough(q, now, p):
		return fallThrough
	case s.isOtherRequest(q, now, p):
		return otherRequest
	}
	return notExposed
}

// skips reports whether r admits clients on a listener that guard keeps out.
func (c *Config) skips(r, guard *Route, l *Listener) bool {
	isInternal := l.Decide == "" && c.isInternalBeside(r, guard)
	if guard.isServedAt(l.Name) {
		return lackedGuard(r, guard) != "" && !isInternal
	}
	addsNobody := c.isPublic(guard) && (c.isLocal(l) || isInternal)
	return guard.letsThrough() && !addsNobody
}

// skipsNow is skips for a current route, and also compares limits. It is enough for r to have the guard's edited access controls,
// as it does if both use the same shared settings.
func (s *exposureSearch) skipsNow(r *Route, p *protection, l *Listener) bool {
	if s.lackedLimit(r, p) != "" && !s.now.isInternalBeside(r, cmp.Or(p.edited, p.guard)) {
		return true
	}
	if p.edited != nil && !s.now.skips(r, p.edited, l) {
		return false
	}
	if p.isLost && p.guard.isServedAt(l.Name) { // It protected the path from internal clients too.
		return lackedGuard(r, p.guard) != ""
	}
	return s.now.skips(r, p.guard, l)
}

// isException reports whether the current route j is a deliberate exception to a guard that is still there, as /admin/health
// is to /admin/*. A route that repeats the guard's access controls and lacks only a limit is not.
func (s *exposureSearch) isException(j int, q probe, p *protection) bool {
	open := &s.now.Routes[j]
	if p.successor < 0 || s.lacksOnlyALimit(open, p) {
		return false
	}
	isPart := open.endpointPattern() != "/*" && encloses(p.path, open.endpointPattern())
	guard, table := &s.now.Routes[p.successor], s.now.routeTable()
	if isPart && !guard.IsGuarded() { // The gateway lets any host publish a part of an internal path.
		return true
	}
	hasHost := guard.Match.Hosts == nil || table.NamesHost(p.successor, q.host)
	hasNarrowerPath := isPart || open.Match.HasPath() && encloses(p.guard.Match.Path, open.Match.Path)
	hasNarrowerMatch := guard.Match.Listeners == nil && guard.Match.When == "" && j < p.successor && table.Covers(p.successor, j)
	return hasHost && hasNarrowerPath || hasNarrowerMatch
}

// fallsThrough reports whether q is one of the guard's requests, and newly reaches the application.
func (s *exposureSearch) fallsThrough(q probe, now delivery, p *protection) bool {
	if p.origin != previousGuard || !s.before().takes(p.at, q) {
		return false
	}
	endsOutage := p.guard.reportsAnOutage() && slices.ContainsFunc(now.applied, (*Route).isProtected)
	if endsOutage || !s.takesOver(now, q, p) {
		return false
	}
	_, wasOpen := s.wasOpen(q, now, p)
	return !wasOpen
}

// takesOver reports whether the route that now gets the guard's request q may lead to the same application.
func (s *exposureSearch) takesOver(now delivery, q probe, p *protection) bool {
	servers := s.now.ServersByRoute()[now.route]
	switch {
	case p.guard.OnlyRefuses(), q.listener.Decide != "":
		return true
	case intersect(servers, p.servers): // A guard that is still there may have moved to another prefix, along with its site.
		return p.successor < 0 || now.path == s.paths.rewritten(p.guard, q.plain)
	}
	return p.isLost && intersect(servers, p.retiredFrom) || intersect(s.sourceServers(now.route), p.servers)
}

// sourceServers returns the servers that got the requests of the current route j. A new route for a path may split a service off them.
func (s *exposureSearch) sourceServers(j int) []string {
	m := &s.now.Routes[j].Match
	if s.predecessors[j] >= 0 || !m.HasPath() {
		return s.formerServers(j)
	}
	i := s.was.routeTable().Match(sampleRequest{match: m, path: cmp.Or(s.paths.Common(m.Path, "")...)})
	if i < 0 {
		return nil
	}
	return s.was.ServersByRoute()[i]
}

// isOtherRequest reports whether q newly reaches p's path on the application's servers.
func (s *exposureSearch) isOtherRequest(q probe, now delivery, p *protection) bool {
	open := &s.now.Routes[now.route]
	isSamePath := route.Loosen(s.paths.rewritten(open, q.path)) == route.Loosen(now.path)
	if !isSamePath || !s.paths.Matches(p.path, now.path) {
		return false
	}
	publishesAPart := p.successor < 0 && p.path == "/*" && open.endpointPattern() != "/*" // The application may be gone.
	isForOthers := open.namesAnotherSite(p.guard) || slices.ContainsFunc(now.applied, p.isReplacedBy)
	if !s.leadsToApplication(now.route, p) || publishesAPart || isForOthers {
		return false
	}
	switch {
	case p.origin == newGuard: // Lasting warnings cover the routes without hosts.
		return open.Match.Hosts != nil && !s.now.routeTable().NamesHost(p.successor, q.host) && s.after().takes(p.successor, s.atGuard(q, now, p))
	case p.origin == retiredPath:
		return !s.hasReached(q, now, p) && !s.wasReported(now.route, p)
	}
	return !s.hasReached(q, now, p) && !s.wasPublic(q, now, p)
}

// atGuard returns the request for the guard's own site that has the same effect as q.
func (s *exposureSearch) atGuard(q probe, now delivery, p *protection) probe {
	isGuardsHost := func(pattern string) bool { return strings.EqualFold(pattern, q.host) }
	if hosts := p.guard.Match.Hosts; hosts != nil && !slices.ContainsFunc(hosts, isGuardsHost) {
		q.host = sample.Host(hosts[0])
	}
	q.method = cmp.Or(s.now.Routes[now.route].Rewrite.Method, q.method)
	q.plain = cmp.Or(s.paths.sources(p.guard, now.path)...)
	q.path, q.skipsPages = q.plain, true
	return q
}

// leadsToApplication reports whether the current route j uses servers of p's application, or has moved away from them.
func (s *exposureSearch) leadsToApplication(j int, p *protection) bool {
	servers := s.now.ServersByRoute()[j]
	followsMove := intersect(servers, p.movedTo) || intersect(s.formerServers(j), p.servers)
	return intersect(s.now.placesOf(j), p.servers) || p.origin == previousGuard && followsMove
}

// namesAnotherSite reports whether r sends a Host header that is not one of guard's.
func (r *Route) namesAnotherSite(guard *Route) bool {
	sentHost, _, _ := strings.Cut(r.Rewrite.Host, ":")
	isGuardsHost := func(host string) bool {
		suffix, isWildcard := strings.CutPrefix(host, "*")
		return strings.EqualFold(host, sentHost) || isWildcard && strings.HasSuffix(sentHost, suffix)
	}
	isSentAlike := r.Rewrite.Host == "" || strings.EqualFold(r.Rewrite.Host, guard.Rewrite.Host)
	return !isSentAlike && !slices.ContainsFunc(guard.Match.Hosts, isGuardsHost)
}

// isReplacedBy reports whether r has access controls of its own for p's path, so that it is meant for another audience.
// Those that the rest of the site has as well don't replace a refusal.
func (p *protection) isReplacedBy(r *Route) bool {
	admitsOnlySome := r.Allow != nil || r.Auth != nil && !r.Auth.Optional
	singlesOutPath := r.Match.hasPathOf(&p.guard.Match) || r.endpointPattern() == p.path
	isStricterThanSite := p.guard.OnlyRefuses() && (p.site == nil || lackedGuard(p.site, r) != "")
	return admitsOnlySome && lackedGuard(r, p.guard) != "" && (singlesOutPath || isStricterThanSite)
}
