package config

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"

	"weir/gateway/route"
)

// aliasSearch finds the routes that serve a protected or internal route's path on other hosts. The routes must compile.
type aliasSearch struct {
	*Config
	routes   serverIndex
	internal serverIndex // It has one internal route for each server and path.
	trials   int
}

// alias is a route that serves protected paths on a host.
type alias struct {
	route      int
	host, path string
}

// newAliasSearch returns a search without candidates.
func (c *Config) newAliasSearch() *aliasSearch {
	s := &aliasSearch{Config: c, routes: serverIndex{}, internal: serverIndex{}}
	seen := map[[2]string]bool{}
	for i, servers := range c.ServersByRoute() {
		r := &c.Routes[i]
		if r.Match.Listeners == nil || !r.Match.HasPath() {
			continue
		}
		path := r.endpointPattern()
		for _, server := range servers {
			if key := [2]string{server, path}; !seen[key] {
				seen[key] = true
				s.internal.add([]string{server}, path, selector{}, i)
			}
		}
	}
	return s
}

// add makes route j a candidate for the servers.
func (s *aliasSearch) add(j int, servers []string) {
	if r := &s.Routes[j]; !r.takesOnlyPreflights() {
		for _, host := range r.Match.byHost() {
			s.routes.add(servers, r.Match.Path, host.hostSelector(), j)
		}
	}
}

// find yields the routes and hosts that take some paths of guard to the servers.
func (s *aliasSearch) find(guard *Route, servers []string) iter.Seq[alias] {
	return func(yield func(alias) bool) {
		for j := range s.candidates(guard, servers, selector{}) {
			open := &s.Routes[j].Match
			overlaps := sync.OnceValue(func() bool { return overlapOnSomeHost(open, &guard.Match) })
			s.trials += len(open.Hosts) - 1
			for _, host := range open.Hosts {
				if a, ok := s.aliasOn(j, guard, host); ok && overlaps() && !yield(a) {
					return
				}
			}
		}
	}
}

// reaches reports whether some route takes all of a's path, which is a part of guard's, from a's host to the servers.
func (s *aliasSearch) reaches(guard *Route, a alias, servers []string) bool {
	part := *guard
	part.Match.Path = a.path
	host := strings.ToLower(a.host)
	for j := range s.candidates(&part, servers, selector{":host", host}) {
		if s.Routes[j].Match.Hosts != nil && !s.routeTable().NamesHost(j, host) {
			continue
		}
		if found, ok := s.aliasOn(j, &part, a.host); ok && found.path == a.path && overlapOnSomeHost(&s.Routes[j].Match, &part.Match) {
			return true
		}
	}
	return false
}

// candidates yields the routes to the servers that would expose paths of guard if they got its requests.
func (s *aliasSearch) candidates(guard *Route, servers []string, host selector) iter.Seq[int] {
	return func(yield func(int) bool) {
		found := s.routes.find(servers, guard.Match.Path, host)
		s.trials += len(found)
		for _, j := range found {
			open := &s.Routes[j]
			if !guard.Match.HasPath() && !guard.Rewrite.ChangesPath() && open.mountsAnApplication() && open.endpointPattern() == "/*" {
				open = open.endpointForm() // It serves the whole site below a prefix.
			}
			skipsGuards := open.skipsGuardsOf(guard) && !s.isInternalBeside(open, guard)
			if (skipsGuards || s.skipsListenersOf(open, s.ServersByRoute()[j], guard)) && open.mayBeAliasOf(guard) && !yield(j) {
				return
			}
		}
	}
}

// skipsListenersOf reports whether open serves the path of an internal route on more listeners, without singling it out,
// and no internal route to its own servers blocks that.
func (s *aliasSearch) skipsListenersOf(open *Route, servers []string, guard *Route) bool {
	isBroader := !open.Match.HasPath() || len(fixedStart(open.Match.Path)) < len(fixedStart(guard.Match.Path))
	if guard.Match.Listeners == nil || !isBroader || !open.rewritesLike(guard) || !s.isMoreExposed(open, guard) {
		return false
	}
	path := guard.endpointPattern()
	blocks := func(i int) bool { return encloses(s.Routes[i].endpointPattern(), path) }
	return !slices.ContainsFunc(s.internal.find(servers, path, selector{}), blocks)
}

// mayBeAliasOf reports whether nothing shows that r is meant for another site or audience than guard.
func (r *Route) mayBeAliasOf(guard *Route) bool {
	sentHost, _, _ := strings.Cut(r.Rewrite.Host, ":")
	isGuardsHost := func(host string) bool {
		suffix, isWildcard := strings.CutPrefix(host, "*")
		return strings.EqualFold(host, sentHost) || isWildcard && strings.HasSuffix(sentHost, suffix)
	}
	isSentAlike := r.Rewrite.Host == "" || strings.EqualFold(r.Rewrite.Host, guard.Rewrite.Host)
	namesAnotherSite := !isSentAlike && !slices.ContainsFunc(guard.Match.Hosts, isGuardsHost)
	admitsOnlySome := r.Allow != nil || r.Auth != nil && !r.Auth.Optional
	hasOwnGuards := admitsOnlySome && (guard.OnlyRefuses() || r.Match.hasPathOf(&guard.Match))
	return !namesAnotherSite && !hasOwnGuards
}

// aliasOn reports whether no earlier route keeps the path of guard on host from route j.
func (s *aliasSearch) aliasOn(j int, guard *Route, host string) (alias, bool) {
	open := &s.Routes[j]
	path := cmp.Or(guard.Match.Path, "/*")
	if open.Match.HasPath() && len(fixedStart(open.Match.Path)) > len(fixedStart(path)) {
		path = open.Match.Path
	}
	method := cmp.Or(slices.Concat(guard.Match.Methods, open.Match.Methods)...)
	taker := s.routeTable().Match(sampleRequest{match: &Match{Hosts: []string{host}}, method: method, path: path})
	isTaken := taker >= 0 && taker < j && !s.passesOnSpellings(taker, guard, s.ServersByRoute()[j])
	if isTaken || slices.Contains(guard.Match.Hosts, host) || s.hasCounterpart(guard, host, j) {
		return alias{}, false
	}
	return alias{route: j, host: host, path: path}, true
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
	table, _ := route.Compile([]route.Rule{a.ruleWithoutHosts(), b.ruleWithoutHosts()})
	return table.Overlap()(0, 1)
}
