package exposure

import (
	"fmt"
	"strings"

	"weir/internal/config/routeset"
)

// report says that the current route j exposes p to requests such as q, unless a message has said so before.
func (s *comparison) report(p *protection, j int, q probe, isGuardsRequest bool) {
	key := exposedPath{route: j, path: p.path}
	if s.reported[key] && (!isGuardsRequest || !p.isLost) {
		return
	}
	s.reported[key] = true
	open := &s.now.Routes[j]
	s.found = append(s.found, Exposure{
		Route:      j,
		Guard:      p.guard.Name,
		Message:    s.describe(p, j, isGuardsRequest) + " (for example, " + q.describe(s.now) + ")",
		IsLost:     p.isLost,
		OnlyALimit: s.lacksOnlyALimit(open, p) && !strings.HasPrefix(s.lackedLimit(open, p), routeset.PlanLimit),
	})
}

func (s *comparison) describe(p *protection, j int, isGuardsRequest bool) string {
	open := &s.now.Routes[j]
	lacked := "access controls"
	if s.lacksOnlyALimit(open, p) {
		lacked = s.lackedLimit(open, p)
	}
	if strings.HasPrefix(lacked, routeset.PlanLimit) {
		lacked = "exclusion from the " + lacked
	}
	guard := "the route " + p.guard.Name
	if _, exists := s.current[p.guard.Name]; !exists && p.successor < 0 {
		guard = "the removed route " + p.guard.Name
	}
	cause := ""
	hasOwnPool := p.successor >= 0 && s.now.Routes[p.successor].LetsThrough() && !s.now.SharePool(p.successor, j)
	if hasOwnPool && routeset.Intersect(s.sourceServers(j), p.servers) {
		cause = ", because the two routes no longer use the same pool"
	}
	if isGuardsRequest {
		return fmt.Sprintf("requests for %s can pass through the route %s without the original %s%s", guard, open.Name, lacked, cause)
	}
	return fmt.Sprintf("the route %s can now reach the application's %s without the %s of %s%s", open.Name, p.path, lacked, guard, cause)
}
