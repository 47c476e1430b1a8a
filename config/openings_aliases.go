package config

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"weir/gateway/route"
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
	predecessorOf := o.predecessors()
	all, changed := o.currentAliases(predecessorOf)
	reported := map[alias]bool{}
	moves := o.newServersOfGuards(predecessorOf)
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
// their match or servers. Many sites often protect the same path, so it yields only one unchanged route of each kind.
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
			hasChanged := !matches[r.Match.key()] || moves[i] != nil
			if !hasChanged {
				kind := fmt.Sprint(r.Match.Path, r.Match.Methods, r.Match.Listeners, r.Rewrite, r.OnlyRefuses(), o.was.serversBehind(i))
				if last := lastOfKind[kind]; last != nil && last.hasGuardsOf(r) {
					continue
				}
				lastOfKind[kind] = r
			}
			if !yield(i, hasChanged) {
				return
			}
		}
	}
}

// newServersOfGuards returns the servers that guarded routes have moved to. The keys are indexes of previous routes.
func (o *openings) newServersOfGuards(predecessorOf func(*Route) (int, bool)) map[int][]string {
	moves := map[int][]string{}
	for j := range o.now.Routes {
		if r := &o.now.Routes[j]; !r.IsGuarded() || r.Match.Hosts == nil {
			continue
		}
		at, existed := predecessorOf(&o.now.Routes[j])
		if servers := o.now.serversBehind(j); existed && len(servers) > 0 && !intersect(o.was.serversBehind(at), servers) {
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
// counts for the servers that it used to have, because its application may have moved with it.
func (o *openings) currentAliases(predecessorOf func(*Route) (int, bool)) (all, changed *aliasSearch) {
	all = &aliasSearch{Config: o.now, routes: serverIndex{}}
	changed = &aliasSearch{Config: o.now, routes: serverIndex{}}
	for j, servers := range o.now.ServersByRoute() {
		r := &o.now.Routes[j]
		if r.Match.Hosts == nil || len(servers) == 0 {
			continue
		}
		at, existed := predecessorOf(r)
		hasMoved := existed && !intersect(o.was.ServersByRoute()[at], servers)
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

// aliasSearch finds the routes that serve a protected route's path on other hosts. The routes must compile.
type aliasSearch struct {
	*Config
	routes serverIndex
	trials int
}

// alias is a route that serves protected paths on a host.
type alias struct {
	route      int
	host, path string
}

// add makes route j a candidate. [Config.warnOfHostBypasses] covers the routes without hosts.
func (s *aliasSearch) add(j int, servers []string) {
	if r := &s.Routes[j]; r.Match.Hosts != nil && !r.takesOnlyPreflights() {
		s.routes.add(servers, r.Match.Path, selector{}, j)
	}
}

// find yields the routes that take some paths of guard to the servers.
func (s *aliasSearch) find(guard *Route, servers []string) iter.Seq[alias] {
	return func(yield func(alias) bool) {
		candidates := s.routes.find(servers, guard.Match.Path, selector{})
		s.trials += len(candidates)
		for _, j := range candidates {
			if !s.mayBeAlias(&s.Routes[j], guard) {
				continue
			}
			if a, ok := s.aliasOn(j, guard); ok && !yield(a) {
				return
			}
		}
	}
}

// reaches reports whether some route takes all of path, which is a part of guard's, to the servers.
func (s *aliasSearch) reaches(guard *Route, path string, servers []string) bool {
	part := *guard
	part.Match.Path = path
	for a := range s.find(&part, servers) {
		if a.path == path {
			return true
		}
	}
	return false
}

// mayBeAlias reports whether open lacks the guards of another route, and nothing shows that it is meant for another site.
func (c *Config) mayBeAlias(open, guard *Route) bool {
	sentHost, _, _ := strings.Cut(open.Rewrite.Host, ":")
	isGuardsHost := func(host string) bool {
		suffix, isWildcard := strings.CutPrefix(host, "*")
		return strings.EqualFold(host, sentHost) || isWildcard && strings.HasSuffix(sentHost, suffix)
	}
	isSentAlike := open.Rewrite.Host == "" || strings.EqualFold(open.Rewrite.Host, guard.Rewrite.Host)
	namesAnotherSite := !isSentAlike && !slices.ContainsFunc(guard.Match.Hosts, isGuardsHost)
	admitsOnlySome := open.Allow != nil || open.Auth != nil && !open.Auth.Optional
	hasOwnGuards := admitsOnlySome && (guard.OnlyRefuses() || open.Match.hasPathOf(&guard.Match))
	return !namesAnotherSite && !hasOwnGuards && open.skipsGuardsOf(guard) && !c.isInternalBeside(open, guard)
}

// aliasOn looks for a host on which route j gets requests that guard would match.
func (s *aliasSearch) aliasOn(j int, guard *Route) (alias, bool) {
	open := &s.Routes[j]
	path := cmp.Or(guard.Match.Path, "/*")
	if open.Match.HasPath() && len(fixedStart(open.Match.Path)) > len(fixedStart(path)) {
		path = open.Match.Path
	}
	method := cmp.Or(slices.Concat(guard.Match.Methods, open.Match.Methods)...)
	for _, host := range open.Match.Hosts {
		taker := s.routeTable().Match(sampleRequest{match: &Match{Hosts: []string{host}}, method: method, path: path})
		isTaken := taker >= 0 && taker < j && !s.passesOnSpellings(taker, guard, s.ServersByRoute()[j])
		if isTaken || slices.Contains(guard.Match.Hosts, host) {
			continue
		}
		if !s.hasCounterpart(guard, host, j) {
			return alias{route: j, host: host, path: path}, overlapOnSomeHost(&open.Match, &guard.Match)
		}
	}
	return alias{}, false
}

// hasCounterpart reports whether a route before the route open does on host what guard does. A sample request can't find such
// a route if it has conditions, such as listeners.
func (c *Config) hasCounterpart(guard *Route, host string, open int) bool {
	for i := range open {
		r := &c.Routes[i]
		hasMatch := r.Match.hasPathOf(&guard.Match) && slices.Equal(r.Match.Methods, guard.Match.Methods)
		if hasMatch && c.routeTable().NamesHost(i, strings.ToLower(host)) && r.OnlyRefuses() == guard.OnlyRefuses() && r.hasGuardsOf(guard) {
			return true
		}
	}
	return false
}

// overlapOnSomeHost reports whether two matches would share requests if they had the same hosts. Both must compile.
func overlapOnSomeHost(a, b *Match) bool {
	rules := []route.Rule{a.rule(), b.rule()}
	rules[0].Hosts, rules[1].Hosts = nil, nil
	table, _ := route.Compile(rules)
	return table.Overlap()(0, 1)
}
