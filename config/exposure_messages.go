package config

import (
	"fmt"
	"slices"
	"strings"
)

// report says that the current route j exposes p to requests such as q, unless a message has said so before.
func (s *exposureSearch) report(p *protection, j int, q probe, kind exposureKind) {
	key := exposedPath{route: j, path: p.path}
	if s.reported[key] && (kind == otherRequest || !p.isLost) {
		return
	}
	s.reported[key] = true
	message := s.describe(p, j, kind) + " (for example, " + q.describe(s.now) + ")"
	open := &s.now.Routes[j]
	guard := owner{"route", p.guard.Name}
	switch {
	case !p.isLost:
		s.add(&s.all, guard, "", message)
	case s.lacksOnlyALimit(open, p) && !strings.HasPrefix(s.lackedLimit(open, p), planText): // A lost limit never refuses a reload.
		file, _ := s.was.source.fileOf("routes", p.at)
		s.add(&s.all, guard, file, message)
	default:
		s.addRoute(p.at, "%s", message)
	}
}

func (s *exposureSearch) describe(p *protection, j int, kind exposureKind) string {
	open, servers := s.now.Routes[j].Name, s.now.placesOf(j)
	if p.origin == retiredPath {
		server := p.servers[slices.IndexFunc(p.servers, func(s string) bool { return slices.Contains(servers, s) })]
		return fmt.Sprintf("the route %s can reach %s on %s, where the route %s used to protect it", open, p.path, server, p.guard.Name)
	}
	if p.origin == newGuard {
		return fmt.Sprintf("the new route %s protects %s only on its own hosts, and the route %s serves the same application", p.guard.Name, p.path, open)
	}
	lacked := "access controls"
	if r := &s.now.Routes[j]; s.lacksOnlyALimit(r, p) {
		lacked = s.lackedLimit(r, p)
	}
	if strings.HasPrefix(lacked, planText) {
		lacked = "exclusion from the " + lacked
	}
	guard, cause := "the route "+p.guard.Name, ""
	if _, exists := s.current[p.guard.Name]; !exists && p.successor < 0 {
		guard = "the removed route " + p.guard.Name
	}
	if p.successor >= 0 && s.now.Routes[p.successor].letsThrough() && !s.now.sharesPool(p.successor, j) && intersect(s.sourceServers(j), p.servers) {
		cause = ", because the two routes no longer use the same pool"
	}
	if kind == fallThrough {
		return fmt.Sprintf("requests for %s can pass through the route %s without the original %s%s", guard, open, lacked, cause)
	}
	return fmt.Sprintf("the route %s can now reach the application's %s without the %s of %s%s", open, p.path, lacked, guard, cause)
}
