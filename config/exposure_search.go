package config

import (
	"slices"
	"strings"
	"sync"
)

// An edit exposes a protected path if some request now reaches that path of the application without the route's access controls,
// and didn't before. This file pairs each protection with the routes that could take such a request. exposure_probes.go makes up
// requests for each pair, and exposure_verdict.go decides by sending them through both configurations.

// maxExposureTrials bounds the pairs and probes of one comparison.
const maxExposureTrials = 1_000_000

// exposureSearch is the state of findExposures.
type exposureSearch struct {
	*openings
	routeChanges
	paths             *probePaths
	before, after     func() *dryRun
	everyRoute        func() *candidates
	affected          func() *candidates
	hadLimits, limits map[string][]string // See [Config.activeLimits].
	policyKinds       func() map[string]string
	rewrittenHosts    func() map[string]bool
	existingLimits    func() map[string]bool
	otherMethod       func() string

	lastOfKind map[protectionKind]*Route
	reported   map[exposedPath]bool
	trials     int
}

// exposedPath is a current route, and a pattern for protected paths that it sends to its endpoints.
type exposedPath struct {
	route int
	path  string
}

// findExposures reports the requests that newly reach a protected path without its access controls.
func (o *openings) findExposures() {
	s := o.newExposureSearch()
	changesRoutes := slices.Contains(s.isAffected, true) || slices.Contains(s.isKept, false)
	if !changesRoutes || o.was.routeTable() == nil || o.now.routeTable() == nil {
		return
	}
	s.hadLimits, s.limits = o.was.activeLimits(), o.now.activeLimits()
	var damaged, lost, others []protection // A message about a lost guard says more than one about another route's path.
	for _, p := range s.protections() {
		switch {
		case !p.isLost:
			others = append(others, p)
		case o.isInDamagedFile(p.at):
			damaged = append(damaged, p)
		default:
			lost = append(lost, p)
		}
	}
	s.checkAll(damaged, &o.suspect)
	s.checkAll(append(lost, others...), &o.all)
}

// checkAll checks protections until list is full. It adds a message to list if there are too many.
func (s *exposureSearch) checkAll(protections []protection, list *[]Exposure) {
	for i := 0; i < len(protections) && len(*list) <= maxOpenings && !s.isSpent(); i++ {
		s.check(&protections[i])
	}
	if s.isSpent() {
		s.add(list, owner{}, "", "there are too many routes to check them all, so this edit may expose a protected path")
	}
}

func (s *exposureSearch) isSpent() bool { return s.trials > maxExposureTrials }

func (o *openings) newExposureSearch() *exposureSearch {
	s := &exposureSearch{
		openings:     o,
		routeChanges: o.now.routeChangesSince(o.was),
		paths:        newProbePaths(),
		lastOfKind:   map[protectionKind]*Route{},
		reported:     map[exposedPath]bool{},
	}
	s.before = sync.OnceValue(func() *dryRun { return o.was.newDryRun(s.paths, s.hadLimits) })
	s.after = sync.OnceValue(func() *dryRun { return o.now.newDryRun(s.paths, s.limits) })
	s.everyRoute = sync.OnceValue(func() *candidates { return s.index(func(int) bool { return true }) })
	s.affected = sync.OnceValue(func() *candidates { return s.index(func(j int) bool { return s.isAffected[j] }) })
	s.policyKinds = sync.OnceValue(o.now.policyKinds)
	s.rewrittenHosts = sync.OnceValue(o.now.rewrittenHosts)
	s.existingLimits = sync.OnceValue(s.findExistingLimits)
	s.otherMethod = sync.OnceValue(func() string { return unnamedMethod(o.was, o.now) })
	return s
}

// candidates has current routes that may forward requests.
type candidates struct {
	byMatch  routeIndex
	byServer serverIndex // A route is also filed under its previous servers, because the application may have moved with it.
}

func (s *exposureSearch) index(counts func(route int) bool) *candidates {
	c := &candidates{byServer: serverIndex{}}
	for j, servers := range s.now.ServersByRoute() {
		r := &s.now.Routes[j]
		if !counts(j) || r.OnlyRefuses() || r.Redirect != nil || r.takesOnlyPreflights() {
			continue
		}
		c.byMatch.addMatch(&r.Match, j)
		c.byServer.add(slices.Concat(s.now.placesOf(j), without(s.formerServers(j), servers)), r.endpointPattern(), selector{}, j)
	}
	return c
}

// formerServers returns the servers of the predecessor of the current route j.
func (s *exposureSearch) formerServers(j int) []string {
	if i := s.predecessors[j]; i >= 0 {
		return s.was.ServersByRoute()[i]
	}
	return nil
}

// check reports each route that exposes p.
func (s *exposureSearch) check(p *protection) {
	for _, j := range s.candidatesFor(p) {
		if j == p.successor && p.edited != nil {
			continue
		}
		for q := range s.probes(p, &s.now.Routes[j]) {
			s.trials++
			if s.isSpent() {
				return
			}
			if kind := s.exposureOf(q, j, p); kind != notExposed {
				s.report(p, j, q, kind)
				break
			}
		}
	}
}

// candidatesFor returns the routes that overlap p's guard, or that may send p's path to the application.
func (s *exposureSearch) candidatesFor(p *protection) (found []int) {
	index := s.affected
	hasChanged := p.origin == previousGuard && !s.isKept[p.at] || p.hasNewServers() || p.origin == newGuard
	if hasChanged {
		index = s.everyRoute
	}
	servers := p.servers
	if p.origin == previousGuard {
		found = index().byMatch.findMatch(&p.guard.Match)
		s.trials += len(found)
		servers = slices.Concat(servers, without(p.movedTo, servers))
	}
	if index().byServer.hasAny(servers) && s.takeKind(p, hasChanged) {
		others := index().byServer.find(servers, p.path, selector{})
		s.trials += len(others)
		found = append(found, slices.DeleteFunc(others, func(j int) bool { return !s.mayNewlyReach(j, p) })...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// mayNewlyReach reports whether the edit can matter to the current route j, although it may not overlap p's guard.
// Internal paths and judge: new_path depend on routes for other hosts and paths.
func (s *exposureSearch) mayNewlyReach(j int, p *protection) bool {
	open, m := &s.now.Routes[j], &p.guard.Match
	dependsOnGuard := open.Rewrite.Judge == "new_path" || m.Listeners != nil && (m.HasPath() || open.Rewrite.ChangesPath())
	return (s.isAffected[j] || dependsOnGuard || p.hasNewServers() || p.origin == newGuard) && !open.namesAnotherSite(p.guard)
}

// protectionKind is equal for protections that the same other routes can expose. Many sites often protect the same path.
type protectionKind struct {
	origin                                  origin
	path, methods, listeners, limits        string
	servers, movedTo                        string
	refuses, isConditional, isLost, changed bool
	rewrittenHost                           string // A route that rewrites the Host header to this one exposes only its site.
}

// takeKind reports whether no protection like p was checked before, and notes that one now is.
func (s *exposureSearch) takeKind(p *protection, hasChanged bool) bool {
	m, text := &p.guard.Match, func(list []string) string { return strings.Join(list, " ") }
	kind := protectionKind{
		origin: p.origin, path: p.path, methods: text(m.Methods), listeners: text(m.Listeners), limits: text(p.limits),
		servers: text(p.servers), movedTo: text(p.movedTo),
		refuses: p.guard.OnlyRefuses(), isConditional: m.isConditional(), isLost: p.isLost, changed: hasChanged,
	}
	for _, host := range m.Hosts {
		if isWildcardHost(host) || s.rewrittenHosts()[strings.ToLower(host)] {
			kind.rewrittenHost += host
		}
	}
	if last := s.lastOfKind[kind]; last != nil && last.hasGuardsOf(p.guard) {
		return false
	}
	s.lastOfKind[kind] = p.guard
	return true
}

// rewrittenHosts returns the values of rewrite.host, without ports.
func (c *Config) rewrittenHosts() map[string]bool {
	hosts := map[string]bool{}
	for i := range c.Routes {
		host, _, _ := strings.Cut(c.Routes[i].Rewrite.Host, ":")
		hosts[strings.ToLower(host)] = true
	}
	return hosts
}
