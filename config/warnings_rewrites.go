package config

import (
	"cmp"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"weir/gateway/route"
)

// Routes are not matched again after a rewrite. This file finds the rewrites that lead to a path which another route guards.

// maxDetourTrials bounds the pairs of routes that are compared.
const maxDetourTrials = 100_000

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

// findDetours returns at most one detour for each rewriting route.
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
		if (r.isGuarded() || limits[r.Name] != nil) && r.Match.samplePath() != "/*" { // a catch-all is meant to have exceptions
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
	reached := make([]string, len(c.Routes))
	for _, j := range guarded {
		reached[j] = c.Routes[j].Rewrite.compile()(c.Routes[j].Match.samplePath())
	}
	pools := c.poolIndexes()
	for _, i := range rewriting[:min(len(rewriting), 1+maxDetourTrials/len(guarded))] {
		open := &c.Routes[i]
		rewrite := open.Rewrite.compile()
		for _, j := range guarded {
			isItsOwnGuard := c.Routes[j].onlyRefuses() && rewrite(reached[j]) != reached[j] &&
				table.Matches(i, sampleRequest{match: &open.Match, path: reached[j]})
			if isItsOwnGuard || !open.maySkip(&c.Routes[j], pools, limits) {
				continue
			}
			sent := open.pathTo(reached[j], rewrite)
			takes := func(method string) bool { return table.Match(sampleRequest{&open.Match, method, sent}) == i }
			if sent != "" && slices.ContainsFunc(c.Routes[j].Match.sampleMethods(), takes) {
				all = append(all, detour{open: i, guarded: j, sent: sent, reached: reached[j]})
				break
			}
		}
	}
	return all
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

func (m *Match) sampleMethods() []string {
	if len(m.Methods) > 0 {
		return m.Methods
	}
	return []string{"GET", "POST", "PUT", "PATCH", "DELETE"}
}

// samplePath returns a path that m matches, in which * and :name stand for themselves.
func (m *Match) samplePath() string {
	expression, isRegex := strings.CutPrefix(m.Path, "~")
	if !isRegex {
		return cmp.Or(m.Path, "/*")
	}
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return "/*"
	}
	path := "/" + strings.TrimPrefix(sampleOf(tree), "/")
	if strings.HasSuffix(path, "/") {
		return path + "*"
	}
	return path
}

// sampleOf returns a short text that a regular expression matches. It prefers one that goes on below a slash.
func sampleOf(re *syntax.Regexp) string {
	var parts []string
	for _, sub := range re.Sub {
		parts = append(parts, sampleOf(sub))
	}
	switch re.Op {
	case syntax.OpLiteral:
		return string(re.Rune)
	case syntax.OpCharClass:
		if n := len(re.Rune); n > 0 {
			return string(min(re.Rune[n-1], 'z'))
		}
	case syntax.OpAlternate:
		return cmp.Or(parts...)
	case syntax.OpRepeat:
		return strings.Repeat(parts[0], re.Min)
	}
	return strings.Join(parts, "")
}

// pathTo returns a path of r that its rewrite turns into target, or "". It tries each end of target after r's own prefix.
func (r *Route) pathTo(target string, rewrite func(string) string) string {
	prefix := strings.TrimSuffix(r.Match.samplePath(), "/*")
	for i, c := range target + "/" {
		if c != '/' {
			continue
		}
		for _, start := range []string{prefix, strings.TrimSuffix(r.Rewrite.StripPrefix, "/")} {
			if sent := start + target[i:]; sent != target && rewrite(sent) == target {
				return sent
			}
		}
	}
	return ""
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

// sampleRequest is a request with the host, method and fields that a route asks for.
type sampleRequest struct {
	match        *Match
	method, path string
}

func (s sampleRequest) Method() string                    { return cmp.Or(s.method, cmp.Or(s.match.Methods...), "GET") }
func (s sampleRequest) Host() string                      { return strings.ToLower(cmp.Or(s.match.Hosts...)) }
func (s sampleRequest) Path() string                      { return s.path }
func (s sampleRequest) Header(name string) (string, bool) { return wantedValue(s.match.Headers, name) }
func (s sampleRequest) Query(name string) (string, bool)  { return wantedValue(s.match.Query, name) }

func wantedValue(fields []FieldMatch, name string) (string, bool) {
	for _, f := range fields {
		if strings.EqualFold(f.Name, name) {
			return f.Value, true
		}
	}
	return "", false
}
