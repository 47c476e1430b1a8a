package config

import (
	"fmt"
	"slices"
)

// Two hosts on the same servers may be separate sites or aliases, and the files don't say which. So a second host causes no
// lasting warning, but the edit that opens a protected or internal path to it is reported.

// aliasChanges is the state of findNewAliases.
type aliasChanges struct {
	*openings
	wasInUse map[string]bool  // The keys are those of [Config.ServersByRoute].
	moves    map[int][]string // These are the servers that protected routes have moved to, by their previous index.

	former  *aliasSearch // It has the previous routes.
	current *aliasSearch
	changed *aliasSearch // It has the current routes whose match or servers have changed.
}

// findNewAliases reports the protected paths that a host now reaches on the same servers, and didn't before.
func (o *openings) findNewAliases() {
	namesHosts := func(r Route) bool { return r.Match.Hosts != nil }
	if !slices.ContainsFunc(o.now.Routes, namesHosts) || o.now.routeTable() == nil || o.was.routeTable() == nil {
		return
	}
	a := &aliasChanges{openings: o}
	a.indexFormerRoutes()
	a.indexCurrentRoutes()
	a.findMoves()
	for i, hasChanged := range a.guards {
		if len(o.all) > maxOpenings {
			return
		}
		if a.former.trials+a.current.trials+a.changed.trials > maxOverlapTrials {
			o.add(&o.all, "", "too many routes use the same servers to check them all, so a new host may reach another host's protected paths")
			return
		}
		if hasChanged { // Any route may get its requests now.
			a.report(i, a.current)
		} else {
			a.report(i, a.changed)
		}
	}
}

// report reports the routes of search that newly reach the paths of the previous route i. It names one host for each.
func (a *aliasChanges) report(i int, search *aliasSearch) {
	servers := a.was.serversBehind(i)
	for _, guard := range a.was.Routes[i].withEndpointForm() {
		for found := range search.find(guard, slices.Concat(servers, a.moves[i])) {
			key := alias{route: found.route, path: found.path}
			if a.reported[key] || a.former.reaches(guard, found, servers) {
				continue
			}
			a.reported[key] = true
			a.add(&a.all, "", fmt.Sprintf("the route %s now forwards %s on %s without the access controls that the route %s has had for "+
				"that application: protect the path on that host too, unless the application serves each host separately",
				a.now.Routes[found.route].Name, found.path, found.host, guard.Name))
		}
	}
}

// withEndpointForm returns r and, if r rewrites paths, a copy that matches the paths which its endpoints get. Another host may
// serve the application without the rewrite.
func (r *Route) withEndpointForm() []*Route {
	if !r.Rewrite.ChangesPath() {
		return []*Route{r}
	}
	return []*Route{r, r.endpointForm()}
}

func (r *Route) endpointForm() *Route {
	plain := *r
	plain.Match.Path = r.endpointPattern()
	plain.Rewrite = Rewrite{Host: r.Rewrite.Host}
	return &plain
}

// guards yields the previous routes that protect a path on only some hosts, or do so now, and whether they have
// changed their match or servers. Many sites often protect the same path, so it yields only one route of each kind.
func (a *aliasChanges) guards(yield func(i int, hasChanged bool) bool) {
	matches, lastOfKind := map[string]bool{}, map[string]*Route{}
	for j := range a.now.Routes {
		matches[a.now.Routes[j].Match.key()] = true
	}
	current := routeIndexes(a.now)
	for i := range a.was.Routes {
		r := &a.was.Routes[i]
		j, exists := current[r.Name]
		namesHosts := r.Match.Hosts != nil || exists && a.now.Routes[j].Match.Hosts != nil && !r.OnlyRefuses()
		if !namesHosts || !a.was.closesItsPaths(r) {
			continue
		}
		hasSameMatch := matches[r.Match.key()]
		if hasSameMatch {
			kind := fmt.Sprint(r.Match.Path, r.Match.Methods, r.Match.Listeners, r.Rewrite, r.OnlyRefuses(), a.was.serversBehind(i), a.moves[i])
			if last := lastOfKind[kind]; last != nil && last.hasGuardsOf(r) {
				continue
			}
			lastOfKind[kind] = r
		}
		if !yield(i, !hasSameMatch || a.moves[i] != nil) {
			return
		}
	}
}

// hasMoved reports whether a route's change of servers may change the routes with which it shares an application. Adding a new
// server to its pool doesn't.
func (a *aliasChanges) hasMoved(was, now []string) bool {
	isOthers := func(server string) bool { return a.wasInUse[server] }
	keepsApplication := len(was) > 0 && slices.Contains(now, was[0]) // was[0] identifies the application.
	return len(now) > 0 && !keepsApplication || slices.ContainsFunc(without(now, was), isOthers)
}

func (a *aliasChanges) findMoves() {
	a.moves = map[int][]string{}
	for j := range a.now.Routes {
		r := &a.now.Routes[j]
		if r.Match.Hosts == nil || !a.now.closesItsPaths(r) {
			continue
		}
		at, existed := a.predecessorOf(r)
		if servers := a.now.serversBehind(j); existed && a.hasMoved(a.was.serversBehind(at), servers) {
			a.moves[at] = append(a.moves[at], servers...)
		}
	}
}

// serversBehind returns the servers that route i protects. A route that only refuses protects those of the rest of its site.
func (c *Config) serversBehind(i int) []string {
	if r := &c.Routes[i]; r.OnlyRefuses() && c.routeTable() != nil {
		i = c.routeTable().Match(sampleRequest{match: &Match{Hosts: r.Match.Hosts}, path: "/*"})
	}
	if i < 0 {
		return nil
	}
	return c.ServersByRoute()[i]
}

func (a *aliasChanges) indexFormerRoutes() {
	a.former, a.wasInUse = a.was.newAliasSearch(), map[string]bool{}
	for i, servers := range a.was.ServersByRoute() {
		a.former.add(i, servers)
		for _, server := range servers {
			a.wasInUse[server] = true
		}
	}
}

// indexCurrentRoutes also files a route under its previous servers, because its application may have moved with it.
func (a *aliasChanges) indexCurrentRoutes() {
	a.current = a.now.newAliasSearch()
	a.changed = &aliasSearch{Config: a.now, routes: serverIndex{}, internal: a.current.internal}
	for j, servers := range a.now.ServersByRoute() {
		r := &a.now.Routes[j]
		if r.Match.Hosts == nil || len(servers) == 0 { // [Config.warnOfHostBypasses] covers the routes without hosts.
			continue
		}
		hasChanged := true
		if at, existed := a.predecessorOf(r); existed {
			was := a.was.ServersByRoute()[at]
			hasMoved := a.hasMoved(was, servers)
			if hasMoved {
				servers = slices.Concat(servers, was)
			}
			hasChanged = hasMoved || a.was.Routes[at].Match.key() != r.Match.key()
		}
		a.current.add(j, servers)
		if hasChanged {
			a.changed.add(j, servers)
		}
	}
}
