package config

import (
	"reflect"
	"slices"
	"strings"
)

// protectionSearch finds out whether a current route reaches paths that a previous one protected.
type protectionSearch struct {
	*openings
	closing serverIndex // It has the current routes that are protected or internal, by the paths that their endpoints get.
	trials  int
}

// newProtectionSearch requires the current routes to compile.
func (o *openings) newProtectionSearch() *protectionSearch {
	s := &protectionSearch{openings: o, closing: serverIndex{}}
	for j, servers := range o.now.ServersByRoute() {
		if r := &o.now.Routes[j]; o.now.closesItsPaths(r) {
			s.closing.add(servers, r.endpointPattern(), selector{}, j)
		}
	}
	return s
}

// isSpent reports whether the search must stop. It adds a warning if that is because of too many comparisons.
func (s *protectionSearch) isSpent() bool {
	if s.trials > maxOverlapTrials {
		s.add(&s.all, "", "there are too many routes to check them all, so this edit may expose a protected path")
	}
	return s.trials > maxOverlapTrials || len(s.all) > maxOpenings
}

// bypasses reports whether open sends some paths of guard to its endpoints, for clients that guard keeps out.
func (s *protectionSearch) bypasses(open, guard *Route) bool {
	own, guarded := open.endpointPattern(), guard.endpointPattern()
	isPart := guarded != "/*" && mayInclude(guarded, own) // A part of a whole application is a deliberate exception.
	skipsGuards := lackedGuard(open, guard) != "" && !s.now.isInternalBeside(open, guard)
	skipsListeners := !guard.IsGuarded() && s.now.isMoreExposed(open, guard)
	return (mayInclude(own, guarded) || isPart) && (skipsGuards || skipsListeners) && open.mayBeAliasOf(guard)
}

// isProtected reports whether another route protects the path of guard from route j.
func (s *protectionSearch) isProtected(j int, guard *Route) bool {
	open, path := &s.now.Routes[j], guard.endpointPattern()
	protects := func(k int) bool {
		r := &s.now.Routes[k]
		applies := s.now.hasHostsOf(k, j) || r.Match.Listeners != nil || open.Rewrite.ChangesPath() // Lasting warnings cover rewrites.
		return k != j && applies && r.Match.isAsBroadAs(&guard.Match) && encloses(r.endpointPattern(), path)
	}
	closing := s.closing.find(s.now.ServersByRoute()[j], path, selector{})
	s.trials += len(closing)
	if slices.ContainsFunc(closing, protects) {
		return true
	}
	s.trials += j / routesPerTrial
	return s.now.isRefusedBefore(j, guard)
}

// routesPerTrial is about how many routes can be scanned in the time of one comparison.
const routesPerTrial = 100

// isRefusedBefore reports whether an earlier route rejects all requests that route j would send to the endpoints' path of guard.
func (c *Config) isRefusedBefore(j int, guard *Route) bool {
	path := c.Routes[j].pathThatBecomes(guard.endpointPattern())
	for i := range j {
		r := &c.Routes[i]
		if !r.OnlyRefuses() || r.Match.Listeners != nil || !encloses(r.Match.Path, path) {
			continue
		}
		if c.hasHostsOf(i, j) && r.Match.isAsBroadAs(&guard.Match) && !c.isMaintenancePage(r) {
			return true
		}
	}
	return false
}

// hasHostsOf reports whether route i matches all hosts of route j. The routes must compile.
func (c *Config) hasHostsOf(i, j int) bool {
	lacks := func(host string) bool { return !c.routeTable().NamesHost(i, strings.ToLower(host)) }
	hosts := c.Routes[j].Match.Hosts
	return c.Routes[i].Match.Hosts == nil || hosts != nil && !slices.ContainsFunc(hosts, lacks)
}

// isAsBroadAs reports whether m has no other conditions than other's, apart from listeners, hosts and path.
func (m *Match) isAsBroadAs(other *Match) bool {
	return (m.Methods == nil || other.Methods != nil && len(without(other.Methods, m.Methods)) == 0) &&
		(m.Headers == nil || reflect.DeepEqual(m.Headers, other.Headers)) &&
		(m.Query == nil || reflect.DeepEqual(m.Query, other.Query)) &&
		(m.When == "" || m.When == other.When)
}
