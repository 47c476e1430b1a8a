package config

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"weir/config/internal/sample"
	"weir/gateway/route"
)

// way says how a request gets around a protection.
type way int

const (
	noWay    way = iota
	ownWay       // The guard matched the request, perhaps in another spelling.
	otherWay     // The request has another host, method or path, or goes to servers that the guard has left.
)

// wayOf says how the current route j newly exposes p to q.
func (s *exposureSearch) wayOf(q probe, j int, p *protection) way {
	now, isForwarded := s.after().deliver(q)
	protects := func(r *Route) bool { return !s.skipsNow(r, p, q.listener) }
	switch {
	case !isForwarded || now.route != j || slices.ContainsFunc(now.guardians, protects) || s.isException(j, q, p):
		return noWay
	case s.opensOwnWay(q, now, p):
		return ownWay
	case s.opensOtherWay(q, now, p):
		return otherWay
	}
	return noWay
}

// skips reports whether r admits clients on a listener that guard keeps out.
func (c *Config) skips(r, guard *Route, l *Listener) bool {
	if guard.isServedAt(l.Name) {
		return lackedGuard(r, guard) != "" && !c.isInternalBeside(r, guard)
	}
	addsNobody := c.isPublic(guard) && (c.isLocal(l) || c.isInternalBeside(r, guard))
	return guard.letsThrough() && !addsNobody
}

// skipsNow is skips for a current route. An edit of the guard's own access controls may extend to other routes.
func (s *exposureSearch) skipsNow(r *Route, p *protection, l *Listener) bool {
	if p.edited == nil {
		return s.now.skips(r, p.guard, l)
	}
	plan := s.now.planWithout(p.edited)
	skipsPlan := plan != "" && plan != s.now.planWithout(r) && !s.now.isInternalBeside(r, p.edited)
	return skipsPlan || s.now.skips(r, p.guard, l) && s.now.skips(r, p.edited, l)
}

// isException reports whether the current route j singles out some requests beside a guard that is still there.
// That is deliberate, or else a lasting warning says so.
func (s *exposureSearch) isException(j int, q probe, p *protection) bool {
	open := &s.now.Routes[j]
	own := open.endpointPattern()
	isPart := own != "/*" && encloses(p.path, own)
	if p.successor < 0 {
		return isPart && p.isRetired() && p.path == "/*"
	}
	guard, table := &s.now.Routes[p.successor], s.now.routeTable()
	hasHost := guard.Match.Hosts == nil || table.NamesHost(p.successor, q.host)
	hasPartOfMatch := open.Match.HasPath() && encloses(p.guard.Match.Path, open.Match.Path)
	isCovered := guard.Match.Listeners == nil && guard.Match.When == "" && j < p.successor && table.Covers(p.successor, j)
	return isPart && !guard.IsGuarded() || hasHost && (isPart || hasPartOfMatch) || isCovered
}

// opensOwnWay reports whether q is one of the guard's requests, and newly reaches the application.
func (s *exposureSearch) opensOwnWay(q probe, now delivery, p *protection) bool {
	if p.isRetired() || !s.tookPlainForm(q, p) || q.isVariant() && p.guard.Match.ExactSpelling {
		return false
	}
	isOutage := p.guard.OnlyRefuses() && p.guard.Respond.Status >= http.StatusInternalServerError
	if isOutage && slices.ContainsFunc(now.guardians, (*Route).isProtected) || !s.takesOver(now, q, p) {
		return false
	}
	_, wasOpen := s.wasOpen(q, now, p)
	return !wasOpen
}

// tookPlainForm reports whether p's guard took q in its plain spelling, on one of its own listeners.
func (s *exposureSearch) tookPlainForm(q probe, p *protection) bool {
	q.path, q.skipsPages = q.plain, true
	if !p.guard.isServedAt(q.listener.Name) {
		q.listener = &Listener{Name: p.guard.Match.Listeners[0]}
	}
	return s.before().table.Match(&q) == p.at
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
	return s.isLost(p) && intersect(servers, p.leftAlone) || intersect(s.sourceOf(now.route), p.servers)
}

// sourceOf returns the servers that got the requests of the current route j. A new route for a path may split a service off them.
func (s *exposureSearch) sourceOf(j int) []string {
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

// opensOtherWay reports whether q newly reaches p's path on the application's servers.
func (s *exposureSearch) opensOtherWay(q probe, now delivery, p *protection) bool {
	open := &s.now.Routes[now.route]
	isSamePath := route.Loosen(s.paths.rewritten(open, q.path)) == route.Loosen(now.path)
	if !isSamePath || !s.paths.Matches(p.path, now.path) || q.isVariant() && p.guard.Match.ExactSpelling {
		return false
	}
	if !s.leadsToApplication(now.route, p) || open.namesAnotherSite(p.guard) || slices.ContainsFunc(now.guardians, p.isReplacedBy) {
		return false
	}
	if p.isRetired() {
		return !s.hasReached(q, now, p) && !s.isGoneForGood(now.route, p)
	}
	return !s.hasReached(q, now, p) && !s.wasPublic(q, now, p)
}

// leadsToApplication reports whether the current route j uses servers of p's application, or has moved away from them.
func (s *exposureSearch) leadsToApplication(j int, p *protection) bool {
	servers := s.now.ServersByRoute()[j]
	return intersect(servers, p.servers) || !p.isRetired() && (intersect(servers, p.movedTo) || intersect(s.formerServers(j), p.servers))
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
	return admitsOnlySome && (singlesOutPath || isStricterThanSite)
}

// wasOpen reports whether the previous configuration forwarded q without p's access controls, or with those of the same routes
// as now. A change of a route's own access controls is left to findInRoutes.
func (s *exposureSearch) wasOpen(q probe, now delivery, p *protection) (was delivery, ok bool) {
	q.skipsPages = true
	was, isForwarded := s.before().deliver(q)
	protected := func(r *Route) bool {
		stillApplies := slices.ContainsFunc(now.guardians, func(other *Route) bool { return other.Name == r.Name })
		return !stillApplies && !s.was.skips(r, p.guard, q.listener)
	}
	return was, isForwarded && !slices.ContainsFunc(was.guardians, protected)
}

// hasReached reports whether q already reached the same path on the application's servers.
func (s *exposureSearch) hasReached(q probe, now delivery, p *protection) bool {
	was, wasOpen := s.wasOpen(q, now, p)
	return wasOpen && s.hasDestination(was, now, p)
}

// hasDestination reports whether a previous delivery went to the path of a current one, on the servers of p's application.
func (s *exposureSearch) hasDestination(was, now delivery, p *protection) bool {
	return was.path == now.path && intersect(s.was.ServersByRoute()[was.route], p.servers)
}

// wasPublic reports whether the guard's own site left such a request open, for example because it protects only some methods.
func (s *exposureSearch) wasPublic(q probe, now delivery, p *protection) bool {
	if hosts := p.guard.Match.Hosts; hosts != nil && !s.before().table.NamesHost(p.at, q.host) {
		q.host = sample.Host(hosts[0])
	}
	open := &s.now.Routes[now.route]
	q.method = cmp.Or(open.Rewrite.Method, q.method)
	q.plain = cmp.Or(s.paths.sources(p.guard, now.path)...)
	q.path = q.plain
	q.skipsPages = true
	was, isForwarded := s.before().deliver(q)
	isStricter := func(r *Route) bool { return lackedGuard(open, r) != "" || !s.was.skips(r, p.guard, q.listener) }
	return isForwarded && s.hasDestination(was, now, p) && !slices.ContainsFunc(was.guardians, isStricter)
}

// isGoneForGood reports whether the current route j already served a retired path that its guard has given up on all servers.
// That was reported, and the application may no longer have the path.
func (s *exposureSearch) isGoneForGood(j int, p *protection) bool {
	servedIt := intersect(s.formerServers(j), p.servers) && encloses(s.was.Routes[s.predecessors[j]].endpointPattern(), p.path)
	return servedIt && (p.movedTo == nil || intersect(p.movedTo, p.servers))
}

// isLost reports whether the edit has removed p's guard, or has changed its match.
func (s *exposureSearch) isLost(p *protection) bool {
	if p.isRetired() || p.successor < 0 {
		return !p.isRetired()
	}
	successor := &s.now.Routes[p.successor]
	return !s.isKept[p.at] && (successor.Match.key() != p.guard.Match.key() || p.edited == nil && lackedGuard(successor, p.guard) != "")
}

// report says that the current route j exposes p to requests such as q, unless a message has said so before.
func (s *exposureSearch) report(p *protection, j int, q probe, how way) {
	key := exposedPath{route: j, path: p.path}
	if s.reported[key] && (how == otherWay || !s.isLost(p)) {
		return
	}
	s.reported[key] = true
	message := s.describe(p, j, how) + " (for example, " + s.now.describeProbe(q) + ")"
	if s.isLost(p) {
		s.addRoute(p.at, "%s", message)
	} else {
		s.add(&s.all, "", message)
	}
}

func (s *exposureSearch) describe(p *protection, j int, how way) string {
	open, servers := s.now.Routes[j].Name, s.now.ServersByRoute()[j]
	if p.isRetired() {
		server := p.servers[slices.IndexFunc(p.servers, func(s string) bool { return slices.Contains(servers, s) })]
		return fmt.Sprintf("the route %s can reach %s on %s, where the route %s used to protect it", open, p.path, server, p.guard.Name)
	}
	guard, cause := "the route "+p.guard.Name, ""
	if _, exists := s.current[p.guard.Name]; !exists && p.successor < 0 {
		guard = "the removed route " + p.guard.Name
	}
	if p.successor >= 0 && s.now.Routes[p.successor].letsThrough() && !s.now.sharesPool(p.successor, j) && intersect(s.sourceOf(j), p.servers) {
		cause = ", because the two routes no longer use the same servers"
	}
	if how == ownWay {
		return fmt.Sprintf("requests for %s can pass through the route %s without the original access controls%s", guard, open, cause)
	}
	return fmt.Sprintf("the route %s can now reach the application's %s without the access controls of %s%s", open, p.path, guard, cause)
}

// describeProbe names only the parts of q that matter in c.
func (c *Config) describeProbe(q probe) string {
	text := q.method + " " + q.path
	if q.host != sample.OtherHost {
		text += " on " + q.host
	}
	if len(c.Listeners) > 1 {
		text += " at the listener " + q.listener.Name
	}
	return text
}
