package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/gateway/route"
)

// Routes are not matched again after a rewrite. This file finds the rewrites that lead to a path which another route guards.

// maxDetourTrials bounds the pairs of routes that are compared.
const maxDetourTrials = 100_000

// maxDetoursShown bounds the warnings for one rewriting route.
const maxDetoursShown = 5

// detour is a path by which a rewriting route reaches a guarded route's path without its guards.
type detour struct {
	open, guarded int // These are indexes of routes.
	sent, reached string
}

func (c *Config) warnOfDetours(warn warnFunc) {
	c.source.detoursOnce.Do(func() { c.source.detours = c.findDetours() })
	for _, d := range c.source.detours {
		warn(fmt.Sprintf("routes[%d].rewrite", d.open), "the route %s rewrites %s to %s, which skips the guards or limits of the route %s: "+
			"put a route that has them before it, for all such paths and methods, or write skip_guards: true in its rewrite if that is meant",
			c.Routes[d.open].Name, d.sent, d.reached, c.Routes[d.guarded].Name)
	}
}

// findDetours returns the detours of all rewriting routes.
func (c *Config) findDetours() (all []detour) {
	var rewriting, guarded []int
	limits := c.limitsByRoute()
	rules := make([]route.Rule, len(c.Routes))
	for i := range c.Routes {
		r := &c.Routes[i]
		rules[i] = r.Match.rule()
		if w := &r.Rewrite; w.StripPrefix+w.Prefix+w.Regex != "" && !w.SkipGuards {
			rewriting = append(rewriting, i)
		}
		if (r.isGuarded() || limits[r.Name] != nil) && r.Match.samplePaths()[0] != "/*" { // a catch-all is meant to have exceptions
			guarded = append(guarded, i)
		}
	}
	if rewriting == nil || guarded == nil {
		return nil
	}
	table, err := route.Compile(rules)
	if err != nil {
		return nil // the gateway says why when it compiles the same
	}
	reached := make([][]string, len(c.Routes))
	for _, j := range guarded {
		rewrite := c.Routes[j].Rewrite.compile()
		for _, path := range c.Routes[j].Match.samplePaths() {
			reached[j] = append(reached[j], rewrite(path))
		}
	}
	pools := c.poolIndexes()
	for _, i := range rewriting[:min(len(rewriting), 1+maxDetourTrials/len(guarded))] {
		search := newDetourSearch(c.Routes, table, i)
		for _, j := range guarded {
			if c.Routes[i].maySkip(&c.Routes[j], pools, limits) {
				search.try(j, reached[j])
			}
		}
		all = append(all, search.detours()...)
	}
	return all
}

// detourSearch finds the detours through one rewriting route.
type detourSearch struct {
	routes  []Route
	table   *route.Table
	open    int
	rewrite func(string) string
	starts  []string // The route's paths can begin with these.

	found   []detour
	shields map[int]bool // These routes only refuse paths of the open route, so they name no path of its endpoints.
}

func newDetourSearch(routes []Route, table *route.Table, open int) *detourSearch {
	r := &routes[open]
	s := &detourSearch{routes: routes, table: table, open: open, rewrite: r.Rewrite.compile(), shields: map[int]bool{}}
	for _, path := range slices.Concat(r.Match.samplePaths(), []string{r.Rewrite.StripPrefix}, pathsLike(r.Rewrite.Regex)) {
		if start := strings.TrimRight(path, "/*"); !slices.Contains(s.starts, start) {
			s.starts = append(s.starts, start)
		}
	}
	return s
}

// try notes the first path by which the open route reaches one of a guarded route's targets.
func (s *detourSearch) try(guarded int, targets []string) {
	match := &s.routes[s.open].Match
	for _, target := range targets {
		isPathOfOpen := s.rewrite(target) != target && s.table.Matches(s.open, sampleRequest{match: match, path: target})
		if isPathOfOpen && s.routes[guarded].onlyRefuses() {
			continue
		}
		for _, sent := range s.pathsTo(target) {
			for _, method := range s.routes[guarded].Match.sampleMethods() {
				taker := s.table.Match(sampleRequest{match, method, sent})
				if taker == s.open {
					s.found = append(s.found, detour{open: s.open, guarded: guarded, sent: sent, reached: target})
					return
				}
				if taker >= 0 && taker != guarded && s.routes[taker].onlyRefuses() {
					s.shields[taker] = true
				}
			}
		}
	}
}

// pathsTo returns paths that the rewrite turns into target. It tries each end of target after each start.
func (s *detourSearch) pathsTo(target string) (all []string) {
	for i, c := range target + "/" {
		if c != '/' {
			continue
		}
		for _, start := range s.starts {
			if sent := start + target[i:]; sent != target && s.rewrite(sent) == target {
				all = append(all, sent)
			}
		}
	}
	return all
}

func (s *detourSearch) detours() []detour {
	all := slices.DeleteFunc(s.found, func(d detour) bool { return s.shields[d.guarded] })
	return all[:min(len(all), maxDetoursShown)]
}

// maySkip reports whether r lacks a guard with which another route protects r's endpoints.
func (r *Route) maySkip(guarded *Route, pools map[string]int, limits map[string][]string) bool {
	own := r.answeringPools(pools)
	if guarded.onlyRefuses() {
		return len(own) > 0 && (guarded.Match.Hosts == nil || r.Match.Hosts == nil || intersect(guarded.Match.Hosts, r.Match.Hosts))
	}
	lacks := func(limit string) bool { return !slices.Contains(limits[r.Name], limit) }
	return intersect(own, guarded.answeringPools(pools)) && (!r.hasGuardsOf(guarded) || slices.ContainsFunc(limits[guarded.Name], lacks))
}

// limitsByRoute names the policies that list each route, and the plans that exclude it.
func (c *Config) limitsByRoute() map[string][]string {
	limits := map[string][]string{}
	for i := range c.Policies {
		for _, name := range c.Policies[i].Routes {
			limits[name] = append(limits[name], "policy "+c.Policies[i].Name)
		}
	}
	for _, plan := range c.Plans {
		for i := range c.Routes {
			if r := &c.Routes[i]; len(plan.Routes) > 0 && r.Auth != nil && !slices.Contains(plan.Routes, r.Name) {
				limits[r.Name] = append(limits[r.Name], "plan "+plan.Name)
			}
		}
	}
	return limits
}

// compile returns what w makes of a path.
func (w *Rewrite) compile() func(string) string {
	re, err := regexp.Compile(w.Regex)
	return func(path string) string {
		path = strings.TrimSuffix(w.Prefix, "/") + "/" + strings.TrimPrefix(route.TrimPrefix(path, w.StripPrefix), "/")
		if w.Regex != "" && err == nil {
			path = re.ReplaceAllString(path, w.To)
		}
		return "/" + strings.TrimPrefix(path, "/")
	}
}
