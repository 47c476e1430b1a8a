package config

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"weir/gateway/route"
)

// overlap is a route that takes some requests of later routes, and is no exception within them. All are indexes.
type overlap struct {
	exposed []int // These routes lose their access controls.
	hidden  []int // These are other routes, of other files.
}

// overlaps has the routes that take requests of other routes. The keys are their indexes.
type overlaps struct {
	broad map[int]overlap

	// An exception is a narrower route. The value is the route within which it lies, and Lacks is empty if that is harmless.
	exceptions map[int]Neighbor

	// These routes take some paths of a host that only another file's route names. The value is the first such route.
	intruders map[int]int

	// Forward auth lets the requests of these fixed pages through. The value is the first protected route that they get around.
	pages map[int]int
}

// warnOfOverlaps finds the routes that expose a part of a protected route, or hide a part of another file's route.
func (c *Config) warnOfOverlaps(warn warnFunc) {
	c.source.overlapsOnce.Do(func() { c.source.overlaps = c.findOverlaps() })
	found := c.source.overlaps
	for _, i := range slices.Sorted(maps.Keys(found.exceptions)) {
		if n := found.exceptions[i]; n.Lacks != "" {
			warn(fmt.Sprintf("routes[%d].match", i), "the route %s serves some paths of the route %s in %s without the same %s: "+
				c.adviceForException(i, n), c.Routes[i].Name, c.Routes[n.Route].Name, c.routeFile(n.Route), n.Lacks)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(found.intruders)) {
		warn(fmt.Sprintf("routes[%d].match", i), "the route %s takes some requests for a host that it does not name, which are meant "+
			"for %s: list the hosts that %[1]s should serve in its `match.hosts`, or move it to a file that is included later",
			c.Routes[i].Name, c.listRoutes([]int{found.intruders[i]}))
	}
	otherwise := "remove `respond` if the requests are meant to pass"
	if c.decides("") {
		otherwise = "set `match.listeners` to the listeners that proxy"
	}
	for _, i := range slices.Sorted(maps.Keys(found.pages)) {
		warn(fmt.Sprintf("routes[%d].respond", i), "forward auth treats a 2xx response as permission, so the proxy forwards the requests "+
			"of the route %s without the access controls of %s: respond with an error status such as 503, or "+otherwise,
			c.Routes[i].Name, c.listRoutes([]int{found.pages[i]}))
	}
	for _, i := range slices.Sorted(maps.Keys(found.broad)) {
		o := found.broad[i]
		path := fmt.Sprintf("routes[%d].match", i)
		name := c.Routes[i].Name
		if len(o.exposed) > 0 {
			warn(path, "the route %s matches some requests meant for %s, and lacks the same access controls: narrow %[1]s, "+
				"or move it later, because the first matching route wins", name, c.listRoutes(o.exposed))
		} else {
			warn(path, "the route %s matches some requests meant for %s: narrow %[1]s, or move it to a file that is included later",
				name, c.listRoutes(o.hidden))
		}
	}
}

// adviceForException returns the end of a format whose arguments are route i, its neighbor and that neighbor's file.
func (c *Config) adviceForException(i int, n Neighbor) string {
	if n.Lacks != "listeners" {
		return "give both routes the same access controls, or move %[1]s into %[3]s, before %[2]s, if the exception is intended"
	}
	const advice = "add `auth` to %[1]s, or put both routes in one file, with %[2]s first, if those paths are meant to be public"
	if tied := &c.Routes[n.Route].Match; tied.Hosts != nil && !tied.HasPath() && c.Routes[i].Match.Hosts == nil {
		return "set `hosts` on %[1]s if the application serves each host separately; otherwise " + advice
	}
	return advice
}

// listRoutes names the first of some routes, with their files.
func (c *Config) listRoutes(routes []int) string {
	var names []string
	for _, i := range routes {
		name := c.Routes[i].Name
		if file := c.routeFile(i); file != "" {
			name += " in " + file
		}
		names = append(names, name)
	}
	if len(names) == 1 {
		return "the route " + names[0]
	}
	return "the routes " + firstFew(names)
}

// findOverlaps compares each route with the earlier ones that let some of its requests through. Within one file, it compares
// only protected routes.
func (c *Config) findOverlaps() overlaps {
	table := c.routeTable()
	if table == nil || c.source.itemLines == nil && !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.isProtected() }) {
		return overlaps{}
	}
	s := overlapSearch{
		Config:   c,
		overlaps: overlaps{broad: map[int]overlap{}, exceptions: map[int]Neighbor{}, intruders: map[int]int{}, pages: map[int]int{}},
		starts:   c.fixedStarts(),
		files:    make([]string, len(c.Routes)),
		anyHost:  sync.OnceValue(c.tableWithoutHosts),
	}
	overlap := table.Overlap()
	unreachable := sync.OnceValue(func() map[int]int { return c.hiddenRoutes(table) })
	var earlier routeIndex
	for j := range c.Routes {
		r := &c.Routes[j]
		s.files[j] = c.routeFile(j)
		if r.isProtected() || s.files[j] != "" {
			for _, i := range earlier.findMatch(&r.Match) {
				if !overlap(i, j) {
					continue
				}
				s.notePage(i, j)
				if _, isWhollyHidden := unreachable()[j]; isWhollyHidden { // That has its own warning.
					continue
				}
				if c.Routes[i].letsThrough() {
					s.compare(i, j)
				} else {
					s.noteIntruder(i, j)
				}
			}
		}
		mayTakeRequests := r.letsThrough() || s.files[j] != "" && !r.OnlyRefuses() || c.isForwardedPage(r)
		if mayTakeRequests && !r.takesOnlyPreflights() {
			earlier.addMatch(&r.Match, j)
		}
	}
	return s.overlaps
}

// tableWithoutHosts returns a table in which each route matches every host. The routes must be known to compile.
func (c *Config) tableWithoutHosts() *route.Table {
	rules := make([]route.Rule, len(c.Routes))
	for i := range c.Routes {
		rules[i] = c.Routes[i].Match.ruleWithoutHosts()
	}
	table, _ := route.Compile(rules)
	return table
}

func (m *Match) ruleWithoutHosts() route.Rule {
	r := m.rule()
	r.Hosts = nil
	return r
}

// overlapSearch is the state of findOverlaps.
type overlapSearch struct {
	*Config
	overlaps
	starts, files []string // They are by route.
	anyHost       func() *route.Table
}

// compare records how route i affects the later route j, which it overlaps.
func (s *overlapSearch) compare(i, j int) {
	first, later := &s.Routes[i], &s.Routes[j]
	servers := s.ServersByRoute()
	mayShareServers := s.leavesToAProxy(first) || later.OnlyRefuses() || intersect(servers[i], servers[j])
	if mayShareServers && s.files[j] != "" {
		s.notePublished(i, j)
		s.notePublished(j, i)
	}
	if !first.sharesListenerWith(later) || later.OnlyRefuses() && s.isGuardedBefore(i, &later.Match) {
		return
	}
	mayShareServers = mayShareServers || s.skipsAtForwardAuth(first, later)
	lacks := ""
	if mayShareServers && !later.admitsAnyone() {
		lacks = lackedGuard(first, later)
	}
	inOtherFiles := s.files[i] != s.files[j]
	isCovered := s.routeTable().Covers(j, i)
	isBelow := strings.EqualFold(later.Match.Path, s.starts[i]+"*") && !first.Match.hasPathOf(&later.Match)
	if isCovered || isBelow || !strings.HasPrefix(s.starts[j], s.starts[i]) {
		takesTheRest := isCovered && later.Match.When == "" && later.Match.Listeners == nil
		switch {
		case !mayShareServers:
			s.noteIntruder(i, j)
		case lacks != "" && later.isProtected() && inOtherFiles && !s.isInternalBeside(first, later):
			s.noteException(i, j, lacks)
		case takesTheRest && !later.OnlyRefuses():
			s.noteException(i, j, "")
		}
		return
	}
	isOwnSite := s.matchesUnnamedHost(j, i)
	o := s.broad[i]
	switch {
	case lacks != "" && (inOtherFiles || later.isProtected()):
		o.exposed = append(o.exposed, j)
	case inOtherFiles && !isOwnSite:
		o.hidden = append(o.hidden, j)
	default:
		return
	}
	s.broad[i] = o
}

// notePage records a fixed page i that tells another proxy to forward some requests of the protected route j.
func (s *overlapSearch) notePage(i, j int) {
	if _, isKnown := s.pages[i]; !isKnown && s.isForwardedPage(&s.Routes[i]) && s.skipsAtForwardAuth(&s.Routes[i], &s.Routes[j]) {
		s.pages[i] = j
	}
}

// skipsAtForwardAuth reports whether r lacks access controls of a protected route, on a listener where another proxy chooses the
// servers for both.
func (c *Config) skipsAtForwardAuth(r, guard *Route) bool {
	servesBoth := func(l Listener) bool { return l.ForwardAuth() && r.isServedAt(l.Name) && guard.isServedAt(l.Name) }
	return slices.ContainsFunc(c.Listeners, servesBoth) && guard.isProtected() && !guard.admitsAnyone() && lackedGuard(r, guard) != ""
}

// isForwardedPage reports whether r is meant to answer requests itself, although its status makes another proxy forward them.
func (c *Config) isForwardedPage(r *Route) bool {
	if r.Respond == nil || !r.passesForwardAuth() || !c.hasForwardAuth() {
		return false
	}
	return r.Respond.Body != "" || r.Respond.File != "" || c.isMaintenancePage(r)
}

// isGuardedBefore reports whether, on each host of route i, an earlier guarded route takes all requests for m's path.
func (c *Config) isGuardedBefore(i int, m *Match) bool {
	for _, host := range c.Routes[i].Match.Hosts {
		first := c.routeTable().Match(sampleRequest{match: &Match{Hosts: []string{host}}, path: m.Path})
		if first < 0 || first >= i {
			return false
		}
		r := &c.Routes[first]
		isUnconditional := r.Match.When == "" && r.Match.Listeners == nil && r.Match.Methods == nil
		if !r.IsGuarded() || !isUnconditional || !r.Match.hasPathOf(m) {
			return false
		}
	}
	return len(c.Routes[i].Match.Hosts) > 0
}

// notePublished records an open route i that serves paths of the internal route j on other listeners. Their order doesn't matter.
func (s *overlapSearch) notePublished(i, j int) {
	open, tied := &s.Routes[i], &s.Routes[j]
	if tied.Match.Listeners == nil || tied.OnlyRefuses() || !open.admitsAnyone() || !s.isMoreExposed(open, tied) {
		return
	}
	if s.isInternalBeside(open, tied) && (s.isPublic(tied) || !tied.admitsAnyone()) {
		return // The open route is the internal one of the two.
	}
	if !tied.Match.HasPath() { // An internal route for a whole application is meant to have public parts.
		servers := s.ServersByRoute()
		sendsAllPaths := open.endpointPattern() == "/*" && !open.hasOpaqueRegex()
		isSameApplication := intersect(servers[i], servers[j]) && !tied.Rewrite.ChangesPath()
		if !sendsAllPaths || !isSameApplication || s.isPublic(tied) {
			return
		}
	}
	if s.anyHost().Covers(j, i) { // Many applications ignore the Host header.
		s.noteException(i, j, "listeners")
	}
}

// noteIntruder records a team's route i that answers for a host of the later route j, or sends its requests to other servers.
// A route in the main file is meant for all hosts.
func (s *overlapSearch) noteIntruder(i, j int) {
	isOtherTeam := s.files[i] != s.files[j] && s.files[i] != s.source.name
	if _, isKnown := s.intruders[i]; isKnown || !isOtherTeam || !s.matchesUnnamedHost(i, j) {
		return
	}
	first, later := &s.Routes[i], &s.Routes[j]
	if first.sharesListenerWith(later) && !s.isInternalBeside(first, later) {
		s.intruders[i] = j
	}
}

// matchesUnnamedHost reports whether route i matches a host that route j names, without naming that host itself.
func (s *overlapSearch) matchesUnnamedHost(i, j int) bool {
	own := s.Routes[i].Match.Hosts
	return slices.ContainsFunc(s.Routes[j].Match.Hosts, func(host string) bool {
		isNamed := slices.ContainsFunc(own, func(name string) bool { return strings.EqualFold(name, host) })
		return len(own) == 0 || !isNamed && s.routeTable().NamesHost(i, strings.ToLower(host))
	})
}

// noteException records that route i is an exception to route j. Only the first such route counts, because an exception can be
// in only one file. It is deliberate if it is in that route's file.
func (s *overlapSearch) noteException(i, j int, lacks string) {
	if s.files[i] == s.files[j] {
		lacks = ""
	}
	if _, isKnown := s.exceptions[i]; !isKnown && s.files[i] != "" {
		s.exceptions[i] = Neighbor{Route: j, Lacks: lacks}
	}
}

// isProtected reports whether r admits some clients and keeps others out. A route that only refuses is meant to have exceptions.
func (r *Route) isProtected() bool { return r.IsGuarded() && !r.OnlyRefuses() }

// letsThrough reports whether requests go on from r to endpoints, through a pool or through another proxy.
func (r *Route) letsThrough() bool { return r.firstPool() != "" || r.OnlyDecides() }

// sharesListenerWith reports whether some listener serves both routes.
func (r *Route) sharesListenerWith(other *Route) bool {
	return len(r.Match.Listeners) == 0 || slices.ContainsFunc(r.Match.Listeners, other.isServedAt)
}

// takesOnlyPreflights reports whether r is for CORS preflights, which carry no credential.
func (r *Route) takesOnlyPreflights() bool {
	return slices.Equal(r.Match.Methods, []string{http.MethodOptions})
}

// admitsAnyone reports whether a client gets in from any address, and without a credential.
func (r *Route) admitsAnyone() bool {
	hasRanges := r.Allow != nil || r.Deny != nil
	return (r.Auth == nil || r.Auth.Optional) && !hasRanges && !r.OnlyRefuses()
}

// leavesToAProxy reports whether another proxy chooses the servers for the requests that r lets through.
// Beside a listener that proxies, only a route without a pool is assumed to be meant for forward auth.
func (c *Config) leavesToAProxy(r *Route) bool {
	return r.OnlyDecides() || r.passesForwardAuth() && c.hasForwardAuth() && !c.decides("")
}

// passesForwardAuth reports whether another proxy is told to forward the requests that r admits.
func (r *Route) passesForwardAuth() bool {
	return r.Redirect == nil && (r.Respond == nil || r.Respond.Status < http.StatusMultipleChoices)
}
