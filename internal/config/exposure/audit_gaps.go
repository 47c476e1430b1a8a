package exposure

import (
	"slices"

	"weir/internal/config/routeset"
	"weir/internal/match/route"
)

// This file finds who gets the requests that a guarded route seems to match, but never sees.

// LackedByHider names a guard of the hidden route i that is lacked by the route which forwards its requests, or returns "".
func (s *Audit) LackedByHider(i int) string {
	by := s.now.Hidden()[i]
	guard, hider := &s.now.Routes[i], &s.now.Routes[by]
	// Such a refusal keeps other spellings of a protected path from later routes.
	isBackup := guard.OnlyRefuses() && hider.IsProtected() && s.now.Table().Covers(i, by)
	if !s.now.Protects(guard) || s.now.IsMaintenancePage(hider) || isBackup {
		return ""
	}
	for _, l := range s.now.Listeners {
		if guard.IsServedAt(l.Name) && hider.Bypasses(guard, &l) {
			return hider.LackedGuard(guard)
		}
	}
	if !guard.Match.IsInternal() {
		return ""
	}
	p := protection{guard: guard, at: i, servers: s.now.Servers()[i], path: guard.EndpointPattern(), successor: -1}
	for q := range s.requestsPast(&p, by) {
		if !guard.IsServedAt(q.listener.Name) && routeset.Intersect(s.now.Servers()[by], p.servers) {
			return "listeners"
		}
	}
	return ""
}

// Gap is the requests that a guarded route seems to match, but doesn't.
type Gap struct {
	Route int            // index of the guarded route
	Meant routeset.Match // its match as a reader would understand it

	WithoutHeader    string // header that the requests lack, or ""
	WithoutParameter string // query parameter that the requests lack, or ""
}

// OpenRouteIn names a later route that serves some requests of a gap without the guarded route's access controls, or returns "".
func (s *Audit) OpenRouteIn(g Gap) string {
	rule := g.Meant.Rule()
	rule.When = nil
	meant, err := route.Compile([]route.Rule{rule})
	if err != nil {
		return ""
	}
	later := s.byMatch.FindMatch(&g.Meant)
	slices.Sort(later)
	for _, j := range slices.Compact(later) {
		if j > g.Route && s.servesGap(j, &g, meant) {
			return s.now.Routes[j].Name
		}
	}
	return ""
}

// servesGap reports whether the route j gets a request of a gap from a client that the guarded route would refuse.
func (s *Audit) servesGap(j int, g *Gap, meant *route.Table) bool {
	guard, open := s.now.Routes[g.Route], &s.now.Routes[j]
	guard.Match = g.Meant
	fields := conditionsMatching(&g.Meant, &open.Match)
	fields.expressions = nil
	_, hasHeader := routeset.WantedValue(fields.headers, g.WithoutHeader)
	_, hasParameter := routeset.WantedValue(fields.query, g.WithoutParameter)
	if hasHeader || hasParameter {
		return false
	}
	if g.WithoutHeader+g.WithoutParameter == "" { // The gap is elsewhere, so the guard's own condition may hold.
		fields.expressions = []string{g.Meant.When}
	}
	all := choices{
		listeners:  s.listenersInGap(g.Route, j),
		hosts:      hostsFor(&guard, open),
		methods:    s.methodsFor(&guard, open),
		conditions: []conditions{fields},
	}
	isServedElsewhere := func(q probe) bool { return !meant.Matches(0, &q) || s.run().router.Table.Match(&q) != j }
	for _, path := range s.paths.Common(g.Meant.Path, open.Match.Path) {
		if path+"/" == s.now.Routes[g.Route].Match.Path { // The gateway applies the guard to this spelling too.
			continue
		}
		if !all.each(probe{path: path, plain: path}, isServedElsewhere) {
			return true
		}
	}
	return false
}

// listenersInGap returns the listeners on which the route j admits clients that the route i keeps out.
func (s *Audit) listenersInGap(i, j int) (found []*routeset.Listener) {
	guard, open := &s.now.Routes[i], &s.now.Routes[j]
	sharesServers := routeset.Intersect(s.now.Servers()[i], s.now.Servers()[j])
	for n := range s.now.Listeners {
		l := &s.now.Listeners[n]
		// Where the guard is not served, other servers may well use the same paths.
		isGuardsBusiness := guard.IsServedAt(l.Name) || (guard.Match.IsInternal() && sharesServers)
		if l.UsesRoutes && isGuardsBusiness && open.IsServedAt(l.Name) && s.now.Skips(open, guard, l) {
			found = append(found, l)
		}
	}
	return found
}
