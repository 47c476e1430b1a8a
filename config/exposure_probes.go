package config

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"weir/config/internal/sample"
)

// This file makes up the requests for one pair of a protection and a route.

// probes yields requests that open may take, and that p's guard matched or that lead to p's path.
func (s *exposureSearch) probes(p *protection, open *Route) iter.Seq[probe] {
	return func(yield func(probe) bool) {
		listeners := s.listenersThatSkip(p, open)
		if listeners == nil {
			return
		}
		hosts := hostsFor(p.guard, open)
		methods := s.methodsFor(p.guard, open)
		conditions := conditionsFor(p.guard, open)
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
	if p.origin == previousGuard {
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
		return []conditions{conditionsMatching(&open.Match)}
	}
	return []conditions{conditionsMatching(&guard.Match, &open.Match), conditionsMatching(&open.Match)}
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
