package exposure

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"

	"weir/internal/config/routeset"
	"weir/internal/config/sample"
)

// maxTrials bounds the pairs and probes of one search.
const maxTrials = 1_000_000

// search finds the requests that get past protections in one configuration.
type search struct {
	now         *Config
	run         func() *dryRun
	paths       *probePaths
	otherMethod func() string // No route singles it out.
	trials      int
}

// newSearch returns a search of now. The protections may be those of other configurations.
func newSearch(now *Config, others ...*Config) *search {
	s := &search{now: now, paths: newProbePaths()}
	s.run = sync.OnceValue(func() *dryRun { return newDryRun(now, s.paths) })
	s.otherMethod = sync.OnceValue(func() string { return unnamedMethod(append(others, now)) })
	return s
}

func (s *search) isSpent() bool { return s.trials > maxTrials }

// requestsPast yields requests that the route j forwards without p's access controls or limits.
// They are requests that p's guard matched, or that lead to p's path. The caller decides whether they reach p's application.
func (s *search) requestsPast(p *protection, j int) iter.Seq2[probe, delivery] {
	return func(yield func(probe, delivery) bool) {
		for q := range s.probes(p, &s.now.Routes[j]) {
			s.trials++
			if s.isSpent() {
				return
			}
			d, isForwarded := s.run().deliver(q)
			protects := func(r *routeset.Route) bool { return !s.skips(r, p, q.listener) }
			if isForwarded && d.route == j && !slices.ContainsFunc(d.applied, protects) && !yield(q, d) {
				return
			}
		}
	}
}

// skips reports whether r admits clients on a listener that p keeps out or limits. It is enough for r to have the guard's edited
// access controls, as it does if both use the same shared settings.
func (s *search) skips(r *routeset.Route, p *protection, l *routeset.Listener) bool {
	if s.lackedLimit(r, p) != "" && !s.now.IsInternalBeside(r, cmp.Or(p.edited, p.guard)) {
		return true
	}
	if p.edited != nil && !s.now.Skips(r, p.edited, l) {
		return false
	}
	if p.isLost && p.guard.IsServedAt(l.Name) { // It protected the path from internal clients too.
		return r.LackedGuard(p.guard) != ""
	}
	return s.now.Skips(r, p.guard, l)
}

// lackedLimit names a limit of p that r lacks, or returns "". Beside a public route, a similar policy takes its place.
func (s *search) lackedLimit(r *routeset.Route, p *protection) string {
	own, kinds := s.now.Limits[r.Name], s.now.PolicyKinds
	for _, limit := range without(p.limits, own) {
		isSimilar := func(other string) bool { return kinds[other] != "" && kinds[other] == kinds[limit] }
		if p.guard.IsGuarded() || !slices.ContainsFunc(own, isSimilar) {
			return limit
		}
	}
	return ""
}

func (s *search) lacksOnlyALimit(r *routeset.Route, p *protection) bool {
	guard := cmp.Or(p.edited, p.guard)
	return s.lackedLimit(r, p) != "" && r.LackedGuard(guard) == "" && r.KeepsListenersOf(guard)
}

// atGuard returns the request for the guard's own site that has the same effect as q.
func (s *search) atGuard(q probe, d delivery, p *protection) probe {
	isGuardsHost := func(pattern string) bool { return strings.EqualFold(pattern, q.host) }
	if hosts := p.guard.Match.Hosts; hosts != nil && !slices.ContainsFunc(hosts, isGuardsHost) {
		q.host = sample.Host(hosts[0])
	}
	q.method = cmp.Or(s.now.Routes[d.route].Rewrite.Method, q.method)
	q.plain = cmp.Or(s.paths.sources(p.guard, d.path)...)
	q.path = q.plain
	q.skipsPages = true
	return q
}

// probes yields the requests to try for one pair of a protection and a route.
func (s *search) probes(p *protection, open *routeset.Route) iter.Seq[probe] {
	return func(yield func(probe) bool) {
		listeners := s.listenersThatSkip(p, open)
		if listeners == nil {
			return
		}
		choices := choices{
			listeners:  listeners,
			hosts:      hostsFor(p.guard, open),
			methods:    s.methodsFor(p.guard, open),
			conditions: conditionsFor(p.guard, open),
		}
		q := probe{skipsPages: p.successor >= 0} // A page may have replaced a guard that is gone.
		for _, q.plain = range s.pathsFor(p, open) {
			for _, q.path = range p.spellingsOf(q.plain) {
				if !choices.each(q, yield) {
					return
				}
			}
		}
	}
}

// choices has the values that probes take besides their paths.
type choices struct {
	listeners      []*routeset.Listener
	hosts, methods []string
	conditions     []conditions
}

// each yields q with each combination of the values, and reports whether the caller wants more.
func (c *choices) each(q probe, yield func(probe) bool) bool {
	for _, q.listener = range c.listeners {
		for _, q.host = range c.hosts {
			for _, q.method = range c.methods {
				for _, q.conditions = range c.conditions {
					if !yield(q) {
						return false
					}
				}
			}
		}
	}
	return true
}

// listenersThatSkip returns the listeners on which open alone would admit clients that p keeps out.
func (s *search) listenersThatSkip(p *protection, open *routeset.Route) (found []*routeset.Listener) {
	for i := range s.now.Listeners {
		if l := &s.now.Listeners[i]; l.UsesRoutes && open.IsServedAt(l.Name) && open.ForwardsAt(l) && s.skips(open, p, l) {
			found = append(found, l)
		}
	}
	if at := slices.IndexFunc(found, func(l *routeset.Listener) bool { return l.IsOpenToAll }); at > 0 { // It makes the best example.
		found[0], found[at] = found[at], found[0]
	}
	return found
}

func (s *search) pathsFor(p *protection, open *routeset.Route) (all []string) {
	all = slices.Clone(s.paths.Common(p.guard.Match.Path, open.Match.Path))
	var others []string
	for _, target := range s.paths.Common(p.path, open.EndpointPattern()) {
		if open.HasOpaqueRegex() {
			others = append(others, s.paths.guesses(open, target)...)
		} else {
			others = append(others, s.paths.sources(open, target)...)
		}
	}
	if open.HasOpaqueRegex() {
		others = append(others, s.paths.ownPaths(open)...)
	}
	return append(all, without(others, all)...)
}

func hostsFor(guard, open *routeset.Route) (all []string) {
	patterns := open.Match.Hosts
	if open.Match.Hosts == nil || slices.ContainsFunc(patterns, routeset.IsWildcardHost) {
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
func conditionsFor(guard, open *routeset.Route) []conditions {
	if !guard.Match.IsConditional() {
		return []conditions{conditionsMatching(&open.Match)}
	}
	return []conditions{conditionsMatching(&guard.Match, &open.Match), conditionsMatching(&open.Match)}
}

// methodsFor returns the methods of open. If it takes all, they are GET, those of guard, and one that no route singles out.
func (s *search) methodsFor(guard, open *routeset.Route) []string {
	if open.Match.Methods != nil {
		return open.Match.Methods
	}
	return slices.Compact(slices.Concat([]string{http.MethodGet}, guard.Match.Methods, []string{s.otherMethod()}))
}

// unnamedMethod returns a method that no route names.
func unnamedMethod(configs []*Config) string {
	methods := []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions}
	for _, c := range configs {
		for i := range c.Routes {
			r := &c.Routes[i]
			methods = slices.DeleteFunc(methods, func(m string) bool { return m == r.Rewrite.Method || slices.Contains(r.Match.Methods, m) })
		}
	}
	return cmp.Or(append(methods, "PROPFIND")...)
}

// without returns the items that others lacks.
func without(items, others []string) []string {
	if slices.Equal(items, others) {
		return nil
	}
	isOthers := make(map[string]bool, len(others))
	for _, item := range others {
		isOthers[item] = true
	}
	return slices.DeleteFunc(slices.Clone(items), func(item string) bool { return isOthers[item] })
}
