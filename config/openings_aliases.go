package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Two hosts on the same servers may be separate sites or aliases, and the files don't say which. So a second host causes no
// lasting warning, but the edit that first opens a protected path to it is reported.

// findNewAliases reports the protected paths that another host now reaches on the same servers, if none did before.
func (o *openings) findNewAliases() {
	if o.now.routeTable() == nil || o.was.routeTable() == nil {
		return
	}
	former := aliasSearch{Config: o.was, routes: serverIndex{}}
	for j, servers := range o.was.ServersByRoute() {
		former.add(j, servers)
	}
	all, changed := o.currentAliases()
	matches := map[string]bool{}
	for j := range o.now.Routes {
		matches[o.now.Routes[j].Match.key()] = true
	}
	current := routeIndexes(o.now)
	reported := map[int]bool{}
	for i := range o.was.Routes {
		guard := &o.was.Routes[i]
		j, exists := current[guard.Name]
		namesHosts := guard.Match.Hosts != nil || exists && o.now.Routes[j].Match.Hosts != nil
		if !namesHosts || !guard.IsGuarded() || o.was.isMaintenancePage(guard) {
			continue
		}
		if former.trials+all.trials+changed.trials > maxOverlapTrials {
			o.add(&o.all, "", "too many routes have changed their hosts to check them all, so a new host may reach another host's protected paths")
			return
		}
		search := changed
		if !matches[guard.Match.key()] { // The guard itself has changed, so any route may get its requests.
			search = all
		}
		servers := o.was.serversBehind(i)
		open, host := search.find(guard, servers)
		if host == "" || reported[open] {
			continue
		}
		if _, before := former.find(guard, servers); before == "" {
			reported[open] = true
			o.add(&o.all, "", fmt.Sprintf("the route %s now forwards %s on %s without the access controls that the route %s has had for "+
				"that application: protect the path on that host too, unless the application serves each host separately",
				o.now.Routes[open].Name, cmp.Or(guard.Match.Path, "/*"), host, guard.Name))
		}
	}
}

// currentAliases returns searches among all current routes, and among those whose match or servers have changed. A route also
// counts for the servers that it used to have, because its application may have moved with it.
func (o *openings) currentAliases() (all, changed *aliasSearch) {
	all = &aliasSearch{Config: o.now, routes: serverIndex{}}
	changed = &aliasSearch{Config: o.now, routes: serverIndex{}}
	predecessorOf := o.predecessors()
	for j, servers := range o.now.ServersByRoute() {
		r := &o.now.Routes[j]
		if r.Match.Hosts == nil || len(servers) == 0 {
			continue
		}
		at, existed := predecessorOf(r)
		if existed && !intersect(o.was.ServersByRoute()[at], servers) {
			servers = slices.Concat(servers, o.was.ServersByRoute()[at])
			existed = false
		}
		all.add(j, servers)
		if !existed || o.was.Routes[at].Match.key() != r.Match.key() {
			changed.add(j, servers)
		}
	}
	return all, changed
}

// aliasSearch finds the routes that serve a protected route's path on other hosts. The routes must compile.
type aliasSearch struct {
	*Config
	routes serverIndex
	trials int
}

// add makes route j a candidate. [Config.warnOfHostBypasses] covers the routes without hosts.
func (s *aliasSearch) add(j int, servers []string) {
	if r := &s.Routes[j]; r.Match.Hosts != nil && !r.takesOnlyPreflights() {
		s.routes.add(servers, r.Match.Path, selector{}, j)
	}
}

// find returns a route that takes the path of guard to the servers, and the host on which it does. The host is "" if there is none.
func (s *aliasSearch) find(guard *Route, servers []string) (route int, host string) {
	for _, j := range s.routes.find(servers, guard.Match.Path, selector{}) {
		s.trials++
		open := &s.Routes[j]
		namesAnotherSite := open.Rewrite.Host != "" && !strings.EqualFold(open.Rewrite.Host, guard.Rewrite.Host)
		hasOwnGuards := open.isProtected() && (guard.OnlyRefuses() || open.Match.hasPathOf(&guard.Match))
		if namesAnotherSite || hasOwnGuards || !open.skipsGuardsOf(guard) || s.isInternalBeside(open, guard) {
			continue
		}
		if host := s.unguardedHost(guard, s.ServersByRoute()[j], j); host != "" {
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
