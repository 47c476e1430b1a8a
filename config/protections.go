package config

import (
	"net/http"
	"slices"
)

// protection is a path of an application that a route has kept some clients from, or has limited.
type protection struct {
	guard   *Route // For a retired path, it has no rewrite.
	origin  origin
	at      int      // This is guard's index, if it is a previous route.
	path    string   // This is a pattern for the paths that endpoints get.
	servers []string // The application ran on these before the edit.
	site    *Route   // If guard only refuses, this route served the rest of the application. It may be nil.

	successor   int      // This current route protects guard's requests, or it is -1.
	edited      *Route   // This is the successor if it has guard's name. Its access controls count as well as guard's.
	isLost      bool     // The edit has removed guard, or has changed its match.
	limits      []string // These policies, prices and plans single out its requests.
	movedTo     []string // The application runs on these servers now.
	retiredFrom []string // It ran on these servers before guard left them.
}

// origin says where a protection comes from.
type origin int

const (
	previousGuard origin = iota // A route of the previous configuration has it.
	retiredPath                 // An earlier edit has left the path unprotected on some servers.
	newGuard                    // This edit adds the route.
)

// protects reports whether r keeps some clients from its paths.
func (c *Config) protects(r *Route) bool {
	return c.closesItsPaths(r) && (!r.admitsAnyone() || r.Match.Listeners != nil || r.Auth.restrictsAnonymous())
}

// restrictsAnonymous reports whether clients without a credential are refused, or get a plan. a may be nil.
func (a *RouteAuth) restrictsAnonymous() bool {
	return a != nil && (!a.Optional || a.AnonymousPlan != "")
}

// protections returns what the previous routes protected, the paths that they had left elsewhere, and new guards.
func (s *exposureSearch) protections() (all []protection) {
	successors, byApplication := s.successors(), s.was.serversByApplication()
	retired := s.retiredPaths()
	leftByRoute, leftByPath := map[string][]string{}, map[string][]string{}
	for _, p := range retired {
		leftByRoute[p.guard.Name] = append(leftByRoute[p.guard.Name], p.servers...)
		leftByPath[p.path] = append(leftByPath[p.path], p.servers...)
	}
	for i := range s.was.Routes {
		p, ok := s.protectionOfRoute(i, successors[i], byApplication)
		if !ok {
			continue
		}
		p.retiredFrom = leftByRoute[p.guard.Name]
		if p.guard.Match.HasPath() {
			p.retiredFrom = slices.Concat(p.retiredFrom, leftByPath[p.guard.Match.Path])
		}
		for _, p.path = range s.paths.endpointPatterns(p.guard) {
			all = append(all, p)
		}
	}
	if s.onlyLosses {
		return all
	}
	return slices.Concat(all, retired, s.newGuards(all))
}

// protectionOfRoute returns the protection of the previous route i, without its path. It omits a route that has only lost its
// access controls, because that is either deliberate, or findInRoutes reports it.
func (s *exposureSearch) protectionOfRoute(i int, successors []int, byApplication map[string][]string) (p protection, ok bool) {
	guard := &s.was.Routes[i]
	hasGuards := s.was.protects(guard)
	if hasGuards && slices.ContainsFunc(successors, s.publishes) || !hasGuards && s.hadLimits[guard.Name] == nil {
		return p, false
	}
	p = protection{guard: guard, at: i, successor: -1, site: s.was.siteBehind(i)}
	p.servers = withApplication(s.was.serversBehind(i), byApplication)
	s.setSuccessor(&p, successors)
	if p.isLost && guard.OnlyRefuses() {
		p.servers = append(p.servers, judgedPlace)
	}
	if _, exists := s.current[guard.Name]; !exists && guard.letsThrough() {
		p.limits = s.limitsOfRemoved(i)
	}
	return p, hasGuards || p.limits != nil
}

// newGuards returns the paths that the edit begins to protect on some hosts. Other hosts may still reach them.
func (s *exposureSearch) newGuards(previous []protection) (all []protection) {
	known := map[string][]string{} // The keys are paths, and the values servers.
	for _, p := range previous {
		known[p.path] = append(known[p.path], p.servers...)
	}
	for _, left := range s.was.source.retired {
		known[left.Path] = append(known[left.Path], left.Server)
	}
	for j, i := range s.predecessors {
		r := &s.now.Routes[j]
		if i >= 0 || r.Match.Hosts == nil || !r.Match.HasPath() || !s.now.protects(r) {
			continue
		}
		p := protection{guard: r, origin: newGuard, servers: s.now.serversBehind(j), site: s.now.siteBehind(j), successor: j, edited: r}
		for _, p.path = range s.paths.endpointPatterns(r) {
			if !intersect(p.servers, known[p.path]) {
				all = append(all, p)
			}
		}
	}
	return all
}

// successors returns the current routes that take the requests of each previous one.
func (s *exposureSearch) successors() [][]int {
	all := make([][]int, len(s.was.Routes))
	for j, i := range s.predecessors {
		if i >= 0 {
			all[i] = append(all[i], j)
		}
	}
	return all
}

// publishes reports whether the current route j has kept its name, and now forwards anybody's requests.
func (s *exposureSearch) publishes(j int) bool {
	r := &s.now.Routes[j]
	return r.Name == s.was.Routes[s.predecessors[j]].Name && r.letsThrough() && !s.now.protects(r)
}

func (s *exposureSearch) setSuccessor(p *protection, candidates []int) {
	for _, j := range candidates {
		r := &s.now.Routes[j]
		hasName := r.Name == p.guard.Name
		if hasName && r.letsThrough() {
			p.limits = s.limits[r.Name]
		}
		if !s.now.protects(r) && (!hasName || p.limits == nil) {
			continue
		}
		p.movedTo = append(p.movedTo, s.now.serversBehind(j)...)
		if hasName {
			p.successor, p.edited = j, r
		} else if p.successor < 0 {
			p.successor = j
		}
	}
	p.isLost = p.successor < 0
	if p.successor >= 0 && !s.isKept[p.at] {
		successor := &s.now.Routes[p.successor]
		isWeakerCopy := p.edited == nil && lackedGuard(successor, p.guard) != ""
		p.isLost = isWeakerCopy || successor.Match.key() != p.guard.Match.key()
	}
}

// retiredPaths groups the previous configuration's retirements by route and path.
func (s *exposureSearch) retiredPaths() (all []protection) {
	retired := s.now.stillRetired(s.was.source.retired)
	if retired == nil {
		return nil
	}
	byName := routeIndexes(s.was)
	positions := map[retirement]int{}
	for _, left := range retired {
		key := retirement{Route: left.Route, Path: left.Path}
		if _, exists := positions[key]; !exists {
			positions[key] = len(all)
			all = append(all, s.protectionOfRetired(left, byName))
		}
		p := &all[positions[key]]
		p.servers = append(p.servers, left.Server)
	}
	return all
}

// protectionOfRetired returns a protection without servers. If the route is gone, one that refuses all requests stands for it.
func (s *exposureSearch) protectionOfRetired(left retirement, byName map[string]int) protection {
	guard := Route{Name: left.Route, Respond: &Respond{Status: http.StatusNotFound}}
	var movedTo []string
	if i, exists := byName[left.Route]; exists && s.was.protects(&s.was.Routes[i]) {
		guard, movedTo = s.was.Routes[i], s.was.serversBehind(i)
		guard.Rewrite = Rewrite{Host: guard.Rewrite.Host}
	}
	guard.Match.Path = left.Path
	return protection{guard: &guard, origin: retiredPath, path: left.Path, successor: -1, movedTo: movedTo}
}

// hasNewServers reports whether the application of a path that isn't retired runs on servers that it didn't before.
func (p *protection) hasNewServers() bool {
	return p.origin == previousGuard && len(without(p.movedTo, p.servers)) > 0
}
