package config

import (
	"fmt"
	"strings"
)

// Two hosts on the same servers may be separate sites or aliases, and the files don't say which. So a second host causes no
// lasting warning, but the edit that first opens a protected path to it is reported.

// findNewAliases reports the protected paths that another host now reaches on the same servers, if none did before.
func (o *openings) findNewAliases() {
	if o.now.routeTable() == nil || o.was.routeTable() == nil {
		return
	}
	predecessorOf := o.predecessors()
	oldServers, newServers := o.was.ServersByRoute(), o.now.ServersByRoute()
	hasChanged := func(j int) bool {
		at, existed := predecessorOf(&o.now.Routes[j])
		return !existed || o.was.Routes[at].Match.key() != o.now.Routes[j].Match.key() || !intersect(oldServers[at], newServers[j])
	}
	added := o.now.searchAliases(hasChanged)
	if len(added.routes) == 0 {
		return
	}
	former := o.was.searchAliases(func(int) bool { return true })
	reported := map[int]bool{}
	for i := range o.now.Routes {
		r := &o.now.Routes[i]
		at, existed := predecessorOf(r)
		if !existed || r.Match.Hosts == nil || !r.IsGuarded() || o.now.isMaintenancePage(r) {
			continue
		}
		if added.trials+former.trials > maxOverlapTrials {
			o.add(&o.all, "", "too many routes have changed their hosts to check them all, so a new host may reach another host's protected paths")
			return
		}
		j, host := added.find(i)
		if host == "" || reported[j] {
			continue
		}
		if _, before := former.find(at); before != "" {
			continue
		}
		reported[j] = true
		o.add(&o.all, "", fmt.Sprintf("the route %s now sends requests for %s to the servers behind the route %s, without that route's "+
			"access controls: add %[2]s to the hosts of %[3]s, unless the application serves each host separately", o.now.Routes[j].Name, host, r.Name))
	}
}

// aliasSearch finds the routes that serve a protected route's path on other hosts.
type aliasSearch struct {
	*Config
	routes   serverIndex
	overlaps func(i, j int) bool
	trials   int
}

// searchAliases returns a search among the routes for which isCandidate holds. The routes must compile.
func (c *Config) searchAliases(isCandidate func(int) bool) *aliasSearch {
	s := &aliasSearch{Config: c, routes: serverIndex{}, overlaps: c.routeTable().Overlap()}
	for j, servers := range c.ServersByRoute() {
		if r := &c.Routes[j]; r.Match.Hosts != nil && !r.takesOnlyPreflights() && isCandidate(j) {
			s.routes.add(servers, r.Match.Path, selector{}, j)
		}
	}
	return s
}

// find returns a route that bypasses the guards of route i, and the host on which it does. The host is "" if there is none.
func (s *aliasSearch) find(i int) (route int, host string) {
	r := &s.Routes[i]
	for _, j := range s.routes.find(s.serversBehind(i), r.Match.Path, selector{}) {
		s.trials++
		open := &s.Routes[j]
		hasOwnWarning := s.overlaps(i, j) // See warnOfHostBypasses.
		namesAnotherSite := open.Rewrite.Host != "" && !strings.EqualFold(open.Rewrite.Host, r.Rewrite.Host)
		isGuardedEntrance := r.OnlyRefuses() && open.isProtected()
		if hasOwnWarning || namesAnotherSite || isGuardedEntrance || !open.skipsGuardsOf(r) || s.isInternalBeside(open, r) {
			continue
		}
		if host := s.unguardedHost(i, j); host != "" {
			return j, host
		}
	}
	return -1, ""
}

// serversBehind returns the servers that route i protects. A route that only refuses protects those of the rest of its site.
func (c *Config) serversBehind(i int) []string {
	if r := &c.Routes[i]; r.OnlyRefuses() {
		i = c.routeTable().Match(sampleRequest{match: &Match{Hosts: r.Match.Hosts}, path: "/*"})
	}
	if i < 0 {
		return nil
	}
	return c.ServersByRoute()[i]
}
