package exposure

import (
	"slices"
	"strings"
	"sync"

	"weir/internal/config/routeset"
)

// An edit exposes a protected path if some request now reaches that path of the application without the route's access controls,
// and didn't before. This file pairs each protection with the routes that could take such a request.

// maxCompared bounds the results of [Compare].
const maxCompared = 10_000

// comparison is the state of [Compare].
type comparison struct {
	*search
	routeChanges
	was     *Config
	current map[string]int // It has the indexes of the current routes by name.

	before         func() *dryRun
	everyRoute     func() *candidates
	affected       func() *candidates
	rewrittenHosts func() map[string]bool

	lastOfKind map[protectionKind]*routeset.Route
	reported   map[exposedPath]bool
	found      []Exposure
}

// exposedPath is a current route, and a pattern for protected paths that it sends to its endpoints.
type exposedPath struct {
	route int
	path  string
}

// Compare returns what the edit from was to now has exposed. isComplete is false if there were too many routes to check them all.
func Compare(was, now *Config) (_ []Exposure, isComplete bool) {
	s := newComparison(was, now)
	s.findLostGuards()
	changesRoutes := slices.Contains(s.isAffected, true) || slices.Contains(s.isKept, false)
	if !changesRoutes || was.Table() == nil || now.Table() == nil {
		return s.found, true
	}
	var lost, others []protection // A message about a lost guard says more than one about another route's path.
	for _, p := range s.protections() {
		if p.isLost {
			lost = append(lost, p)
		} else {
			others = append(others, p)
		}
	}
	for _, p := range append(lost, others...) {
		s.check(&p)
		if s.isSpent() || len(s.found) > maxCompared {
			return s.found, false
		}
	}
	return s.found, true
}

func newComparison(was, now *Config) *comparison {
	s := &comparison{
		search:       newSearch(now, was),
		routeChanges: routeChangesOf(was.Set, now.Set),
		was:          was,
		current:      now.ByName(),
		lastOfKind:   map[protectionKind]*routeset.Route{},
		reported:     map[exposedPath]bool{},
	}
	s.before = sync.OnceValue(func() *dryRun { return newDryRun(was, s.paths) })
	s.everyRoute = sync.OnceValue(func() *candidates { return s.index(func(int) bool { return true }) })
	s.affected = sync.OnceValue(func() *candidates { return s.index(func(j int) bool { return s.isAffected[j] }) })
	s.rewrittenHosts = sync.OnceValue(func() map[string]bool { return rewrittenHosts(now.Routes) })
	return s
}

// candidates has current routes that may forward requests.
type candidates struct {
	byMatch  routeset.Index
	byServer routeset.ServerIndex // A route is also filed under its previous servers, because the application may have moved with it.
}

func (s *comparison) index(counts func(route int) bool) *candidates {
	c := &candidates{byServer: routeset.ServerIndex{}}
	for j, servers := range s.now.Servers() {
		r := &s.now.Routes[j]
		if !counts(j) || r.OnlyRefuses() || r.Redirects || r.TakesOnlyPreflights() {
			continue
		}
		c.byMatch.AddMatch(&r.Match, j)
		c.byServer.Add(slices.Concat(placesOf(s.now.Set, j), without(s.formerServers(j), servers)), r.EndpointPattern(), j)
	}
	return c
}

// formerServers returns the servers of the predecessor of the current route j.
func (s *comparison) formerServers(j int) []string {
	if i := s.predecessors[j]; i >= 0 {
		return s.was.Servers()[i]
	}
	return nil
}

// check reports each route that exposes p.
func (s *comparison) check(p *protection) {
	for _, j := range s.candidatesFor(p) {
		if j == p.successor && p.edited != nil {
			continue
		}
		for q, d := range s.requestsPast(p, j) {
			if s.isException(j, q, p) {
				continue
			}
			isGuardsRequest := s.isGuardsRequest(q, d, p)
			if isGuardsRequest || s.isOtherRequest(q, d, p) {
				s.report(p, j, q, isGuardsRequest)
				break
			}
		}
	}
}

// candidatesFor returns the routes that overlap p's guard, or that may send p's path to the application.
func (s *comparison) candidatesFor(p *protection) (found []int) {
	index := s.affected
	hasChanged := !s.isKept[p.at] || p.hasNewServers()
	if hasChanged {
		index = s.everyRoute
	}
	found = index().byMatch.FindMatch(&p.guard.Match)
	s.trials += len(found)
	servers := slices.Concat(p.servers, without(p.movedTo, p.servers))
	if index().byServer.HasAny(servers) && s.takeKind(p, hasChanged) {
		others := index().byServer.Find(servers, p.path)
		s.trials += len(others)
		found = append(found, slices.DeleteFunc(others, func(j int) bool { return !s.mayNewlyReach(j, p) })...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// mayNewlyReach reports whether the edit can matter to the current route j, although it may not overlap p's guard.
// Internal paths and judge: new_path depend on routes for other hosts and paths.
func (s *comparison) mayNewlyReach(j int, p *protection) bool {
	open, m := &s.now.Routes[j], &p.guard.Match
	meetsInternalPath := m.IsInternal() && (m.HasPath() || open.Rewrite.ChangesPath())
	dependsOnGuard := open.Rewrite.Judge == routeset.JudgeNewPath || meetsInternalPath
	return (s.isAffected[j] || dependsOnGuard || p.hasNewServers()) && !p.isForAnotherSite(open)
}

// protectionKind is equal for protections that the same other routes can expose. Many sites often protect the same path.
type protectionKind struct {
	path, methods, listeners, limits string
	servers, movedTo                 string
	refuses, isConditional           bool
	isLost, hasChanged               bool
	rewrittenHost                    string // A route that rewrites the Host header to this one exposes only its site.
}

// takeKind reports whether no protection like p was checked before, and notes that one now is.
func (s *comparison) takeKind(p *protection, hasChanged bool) bool {
	m := &p.guard.Match
	text := func(list []string) string { return strings.Join(list, " ") }
	kind := protectionKind{
		path: p.path, methods: text(m.Methods), listeners: text(m.Listeners), limits: text(p.limits),
		servers: text(p.servers), movedTo: text(p.movedTo),
		refuses: p.guard.OnlyRefuses(), isConditional: m.IsConditional(),
		isLost: p.isLost, hasChanged: hasChanged,
	}
	for _, host := range m.Hosts {
		if routeset.IsWildcardHost(host) || s.rewrittenHosts()[strings.ToLower(host)] {
			kind.rewrittenHost += host
		}
	}
	if last := s.lastOfKind[kind]; last != nil && last.HasGuardsOf(p.guard) {
		return false
	}
	s.lastOfKind[kind] = p.guard
	return true
}

// rewrittenHosts returns the values of rewrite.host, without ports.
func rewrittenHosts(routes []routeset.Route) map[string]bool {
	hosts := map[string]bool{}
	for i := range routes {
		host, _, _ := strings.Cut(routes[i].Rewrite.Host, ":")
		hosts[strings.ToLower(host)] = true
	}
	return hosts
}
