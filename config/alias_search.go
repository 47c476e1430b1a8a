package config

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"weir/gateway/route"
)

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
