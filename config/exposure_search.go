package config

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"sync"

	"weir/config/internal/sample"
)

// An edit exposes a protected path if some request now reaches that path of the application without the route's access controls,
// and didn't before. This file pairs each protection with the routes that could take such a request, and makes up requests for
// each pair. exposure_verdict.go decides by sending them through both configurations.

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
	hadLimits, limits map[string][]string // See [Config.limitsByRoute].
	policyKinds       func() map[string]string
	otherMethod       func() string

	lastOfKind map[string]*Route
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
	if !slices.Contains(s.isAffected, true) && !slices.Contains(s.isKept, false) || o.was.routeTable() == nil || o.now.routeTable() == nil {
		return
	}
	s.hadLimits, s.limits = o.was.limitsByRoute(), o.now.limitsByRoute()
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
func (s *exposureSearch) checkAll(protections []protection, list *Faults) {
	for i := 0; i < len(protections) && len(*list) <= maxOpenings && !s.isSpent(); i++ {
		s.check(&protections[i])
	}
	if s.isSpent() {
		s.add(list, "", "there are too many routes to check them all, so this edit may expose a protected path")
	}
}

func (s *exposureSearch) isSpent() bool { return s.trials > maxExposureTrials }

func (o *openings) newExposureSearch() *exposureSearch {
	s := &exposureSearch{
		openings:     o,
		routeChanges: o.now.routeChangesSince(o.was),
		paths:        newProbePaths(),
		lastOfKind:   map[string]*Route{},
		reported:     map[exposedPath]bool{},
	}
	s.before = sync.OnceValue(func() *dryRun { return o.was.newDryRun(s.paths, s.hadLimits) })
	s.after = sync.OnceValue(func() *dryRun { return o.now.newDryRun(s.paths, s.limits) })
	s.everyRoute = sync.OnceValue(func() *candidates { return s.index(func(int) bool { return true }) })
	s.affected = sync.OnceValue(func() *candidates { return s.index(func(j int) bool { return s.isAffected[j] }) })
	s.policyKinds = sync.OnceValue(o.now.policyKinds)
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
	hasChanged := p.isPrevious() && !s.isKept[p.at] || p.hasNewServers() || p.isNew
	if hasChanged {
		index = s.everyRoute
	}
	servers := p.servers
	if p.isPrevious() {
		found = index().byMatch.findMatch(&p.guard.Match)
		s.trials += len(found)
		servers = slices.Concat(servers, without(p.movedTo, servers))
	}
	if index().byServer.hasAny(servers) && s.isFirstOfKind(p, hasChanged) {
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
	return (s.isAffected[j] || dependsOnGuard || p.hasNewServers() || p.isNew) && !open.namesAnotherSite(p.guard)
}

func (s *exposureSearch) isFirstOfKind(p *protection, hasChanged bool) bool {
	kind := fmt.Sprint(p.kind(), hasChanged)
	if last := s.lastOfKind[kind]; last != nil && last.hasGuardsOf(p.guard) {
		return false
	}
	s.lastOfKind[kind] = p.guard
	return true
}

// probes yields requests that open may take, and that p's guard matched or that lead to p's path.
func (s *exposureSearch) probes(p *protection, open *Route) iter.Seq[probe] {
	return func(yield func(probe) bool) {
		listeners := s.listenersThatSkip(p, open)
		if listeners == nil {
			return
		}
		hosts, methods, conditions := hostsFor(p.guard, open), s.methodsFor(p.guard, open), conditionsFor(p.guard, open)
		q := probe{skipsPages: p.successor >= 0} // A page may have replaced a guard that is gone.
		for _, q.plain = range s.pathsFor(p, open) {
			for _, q.path = range p.spellingsOf(q.plain) {
				if !q.each(listeners, hosts, methods, conditions, yield) {
					return
				}
			}
		}
	}
}

// spellingsOf returns path, and its variants if p's guard protected them.
func (p *protection) spellingsOf(path string) []string {
	if m := &p.guard.Match; m.ExactSpelling || !m.HasPath() && p.path == "/*" {
		return []string{path}
	}
	return sample.Spellings(path)
}

// each yields q with each combination of the values, and reports whether the caller wants more.
func (q *probe) each(listeners []*Listener, hosts, methods []string, all []conditions, yield func(probe) bool) bool {
	for _, q.listener = range listeners {
		for _, q.host = range hosts {
			for _, q.method = range methods {
				for _, q.conditions = range all {
					if !yield(*q) {
						return false
					}
				}
			}
		}
	}
	return true
}

// listenersThatSkip returns the listeners on which open alone would admit clients that p keeps out.
func (s *exposureSearch) listenersThatSkip(p *protection, open *Route) (found []*Listener) {
	for i := range s.now.Listeners {
		l := &s.now.Listeners[i]
		routesRequests := l.Decide != DecideRLS && !s.now.onlyRedirects(l)
		if routesRequests && open.isServedAt(l.Name) && open.forwardsAt(l) && s.skipsNow(open, p, l) {
			found = append(found, l)
		}
	}
	if at := slices.IndexFunc(found, s.now.isOpenToAll); at > 0 { // It makes the best example.
		found[0], found[at] = found[at], found[0]
	}
	return found
}

func (s *exposureSearch) pathsFor(p *protection, open *Route) (all []string) {
	if p.isPrevious() {
		all = slices.Clone(s.paths.Common(p.guard.Match.Path, open.Match.Path))
	}
	var others []string
	for _, target := range s.paths.Common(p.path, open.endpointPattern()) {
		others = append(others, s.paths.sources(open, target)...)
	}
	if open.hasOpaqueRegex() {
		others = append(others, s.paths.ownPaths(open)...)
	}
	return append(all, without(others, all)...)
}

func hostsFor(guard, open *Route) (all []string) {
	patterns := open.Match.Hosts
	if open.Match.Hosts == nil || slices.ContainsFunc(patterns, isWildcardHost) {
		patterns = slices.Concat(guard.Match.Hosts, patterns)
	}
	for _, pattern := range patterns {
		all = append(all, sample.Host(pattern))
	}
	if open.Match.Hosts == nil {
		all = append(all, sample.OtherHost)
	}
	return all
}

// conditionsFor returns conditions that satisfy open, with and without those of guard.
func conditionsFor(guard, open *Route) []conditions {
	if !guard.Match.isConditional() {
		return []conditions{meeting(&open.Match)}
	}
	return []conditions{meeting(&guard.Match, &open.Match), meeting(&open.Match)}
}

// methodsFor returns the methods of open. If it takes all, they are GET, those of guard, and one that no route singles out.
func (s *exposureSearch) methodsFor(guard, open *Route) []string {
	if open.Match.Methods != nil {
		return open.Match.Methods
	}
	return slices.Compact(slices.Concat([]string{http.MethodGet}, guard.Match.Methods, []string{s.otherMethod()}))
}

// unnamedMethod returns a method that no route names.
func unnamedMethod(configs ...*Config) string {
	methods := []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions}
	for _, c := range configs {
		for i := range c.Routes {
			r := &c.Routes[i]
			methods = slices.DeleteFunc(methods, func(m string) bool { return m == r.Rewrite.Method || slices.Contains(r.Match.Methods, m) })
		}
	}
	return cmp.Or(append(methods, "PROPFIND")...)
}
