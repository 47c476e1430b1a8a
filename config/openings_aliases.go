package config

import (
	"fmt"
	"iter"
	"slices"
)

// Two hosts on the same servers may be separate sites or aliases, and the files don't say which. So a second host causes no
// lasting warning, but the edit that first opens a protected path to it is reported.

// findNewAliases reports the protected paths that another host now reaches on the same servers, if none did before.
func (o *openings) findNewAliases() {
	namesHosts := func(r Route) bool { return r.Match.Hosts != nil }
	if !slices.ContainsFunc(o.now.Routes, namesHosts) || o.now.routeTable() == nil || o.was.routeTable() == nil {
		return
	}
	former := &aliasSearch{Config: o.was, routes: serverIndex{}}
	for j, servers := range o.was.ServersByRoute() {
		former.add(j, servers)
	}
	succession := o.succession()
	all, changed := o.currentAliases(succession)
	reported := map[alias]bool{}
	moves := o.newServersOfGuards(succession)
	for i, hasChanged := range o.hostGuards(moves) {
		if len(o.all) > maxOpenings {
			return
		}
		if former.trials+all.trials+changed.trials > maxOverlapTrials {
			o.add(&o.all, "", "too many routes use the same servers to check them all, so a new host may reach another host's protected paths")
			return
		}
		search := changed
		if hasChanged { // Any route may get its requests now.
			search = all
		}
		servers := o.was.serversBehind(i)
		for _, guard := range o.was.Routes[i].withEndpointForm() {
			wasOpen := map[string]bool{} // The keys are paths.
			for a := range search.find(guard, slices.Concat(servers, moves[i])) {
				if _, isKnown := wasOpen[a.path]; !isKnown && !reported[a] {
					wasOpen[a.path] = former.reaches(guard, a.path, servers)
				}
				if reported[a] || wasOpen[a.path] {
					continue
				}
				reported[a] = true
				o.add(&o.all, "", fmt.Sprintf("the route %s now forwards %s on %s without the access controls that the route %s has had for "+
					"that application: protect the path on that host too, unless the application serves each host separately",
					o.now.Routes[a.route].Name, a.path, a.host, guard.Name))
			}
		}
	}
}

// withEndpointForm returns r and, if r rewrites paths, a copy that matches the paths which its endpoints get. Another host may
// serve the application without the rewrite.
func (r *Route) withEndpointForm() []*Route {
	if !r.Rewrite.ChangesPath() {
		return []*Route{r}
	}
	plain := *r
	plain.Match.Path = r.endpointPattern()
	plain.Rewrite = Rewrite{Host: r.Rewrite.Host}
	return []*Route{r, &plain}
}

// hostGuards yields the previous routes that protect a path on only some hosts, or do so now, and whether they have changed
// their match or servers. Many sites often protect the same path, so it yields only one route of each kind.
func (o *openings) hostGuards(moves map[int][]string) iter.Seq2[int, bool] {
	return func(yield func(i int, hasChanged bool) bool) {
		matches, lastOfKind := map[string]bool{}, map[string]*Route{}
		for j := range o.now.Routes {
			matches[o.now.Routes[j].Match.key()] = true
		}
		current := routeIndexes(o.now)
		for i := range o.was.Routes {
			r := &o.was.Routes[i]
			j, exists := current[r.Name]
			namesHosts := r.Match.Hosts != nil || exists && o.now.Routes[j].Match.Hosts != nil && !r.OnlyRefuses()
			if !namesHosts || !r.IsGuarded() || o.was.isMaintenancePage(r) {
				continue
			}
			hasSameMatch := matches[r.Match.key()]
			if hasSameMatch {
				kind := fmt.Sprint(r.Match.Path, r.Match.Methods, r.Match.Listeners, r.Rewrite, r.OnlyRefuses(), o.was.serversBehind(i), moves[i])
				if last := lastOfKind[kind]; last != nil && last.hasGuardsOf(r) {
					continue
				}
				lastOfKind[kind] = r
			}
			if !yield(i, !hasSameMatch || moves[i] != nil) {
				return
			}
		}
	}
}

// succession relates the current routes to the previous ones.
type succession struct {
	predecessorOf func(*Route) (int, bool)
	wasInUse      map[string]bool // The keys are those of [Config.ServersByRoute].
}

func (o *openings) succession() succession {
	s := succession{predecessorOf: o.predecessors(), wasInUse: map[string]bool{}}
	for _, servers := range o.was.ServersByRoute() {
		for _, server := range servers {
			s.wasInUse[server] = true
		}
	}
	return s
}

// joinsOthers reports whether a route's change of servers may make it share an application with other routes. Adding a new
// server to its pool doesn't.
func (s succession) joinsOthers(was, now []string) bool {
	isOthers := func(server string) bool { return s.wasInUse[server] && !slices.Contains(was, server) }
	return len(now) > 0 && !intersect(was, now) || slices.ContainsFunc(now, isOthers)
}

// newServersOfGuards returns the servers that guarded routes have moved to. The keys are indexes of previous routes.
func (o *openings) newServersOfGuards(s succession) map[int][]string {
	moves := map[int][]string{}
	for j := range o.now.Routes {
		if r := &o.now.Routes[j]; !r.IsGuarded() || r.Match.Hosts == nil {
			continue
		}
		at, existed := s.predecessorOf(&o.now.Routes[j])
		if servers := o.now.serversBehind(j); existed && s.joinsOthers(o.was.serversBehind(at), servers) {
			moves[at] = append(moves[at], servers...)
		}
	}
	return moves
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

// currentAliases returns searches among all current routes, and among those whose match or servers have changed. A route also
// counts for its previous servers, because its application may have moved with it.
func (o *openings) currentAliases(s succession) (all, changed *aliasSearch) {
	all = &aliasSearch{Config: o.now, routes: serverIndex{}}
	changed = &aliasSearch{Config: o.now, routes: serverIndex{}}
	for j, servers := range o.now.ServersByRoute() {
		r := &o.now.Routes[j]
		if r.Match.Hosts == nil || len(servers) == 0 {
			continue
		}
		at, existed := s.predecessorOf(r)
		hasMoved := existed && s.joinsOthers(o.was.ServersByRoute()[at], servers)
		if hasMoved {
			servers = slices.Concat(servers, o.was.ServersByRoute()[at])
		}
		all.add(j, servers)
		if !existed || hasMoved || o.was.Routes[at].Match.key() != r.Match.key() {
			changed.add(j, servers)
		}
	}
	return all, changed
}
