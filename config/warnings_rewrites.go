package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/gateway/route"
	"weir/internal/expr"
)

// This file finds the rewrites that may lead to a path which another route guards, and that don't say whether they are meant to.

// maxDetourTrials bounds the pairs of routes that are compared.
const maxDetourTrials = 1_000_000

// detour is a way by which a route may reach a neighbor's paths without its guards or limits.
type detour struct {
	open int // This is the index of that route.
	Neighbor
}

func (c *Config) warnOfDetours(warn warnFunc) {
	c.source.detoursOnce.Do(func() { c.source.detours = c.findDetours(c.skippedAt) })
	for _, d := range c.source.detours {
		warn(fmt.Sprintf("routes[%d].rewrite", d.open), "the route %s may rewrite a path to %s, which skips the %s of "+
			"the route %s; set `judge: new_path` in the `rewrite` section to refuse such requests, or `judge: client_path` to "+
			"allow them",
			c.Routes[d.open].Name, d.Path, d.Lacks, c.Routes[d.Route].Name)
	}
	c.source.shortcutsOnce.Do(func() { c.source.shortcuts = c.findShortcuts() })
	for _, s := range c.source.shortcuts {
		warn(fmt.Sprintf("routes[%d].rewrite", s.Route), "the route %s rewrites paths to %s, which the route %s forwards to the same "+
			"servers without the same %s: add an earlier route that protects or rejects that path, or set `judge: client_path` in "+
			"the `rewrite` section if that is intended", c.Routes[s.Route].Name, s.Path, c.Routes[s.open].Name, s.Lacks)
	}
}

// findShortcuts finds the protected routes whose rewritten paths a client can send directly, through a weaker route that rewrites
// nothing. It returns the first such route for each.
func (c *Config) findShortcuts() (all []detour) {
	var rewriting []int
	for i := range c.Routes {
		r := &c.Routes[i]
		if r.Rewrite.ChangesPath() && !r.admitsAnyone() && r.Rewrite.Host == "" && r.Rewrite.Judge != "client_path" {
			rewriting = append(rewriting, i)
		}
	}
	if rewriting == nil || c.routeTable() == nil {
		return nil
	}
	paths := c.EndpointPaths()
	trials := 0
	for _, i := range rewriting {
		for _, server := range paths.servers[i] {
			trials += len(paths.byServer[server])
			if trials > maxDetourTrials {
				return all
			}
			takes := func(j int) bool { return c.takesPathOf(j, &c.Routes[i], paths.Pattern(i)) }
			if at := slices.IndexFunc(paths.byServer[server], takes); at >= 0 {
				open := paths.byServer[server][at]
				all = append(all, detour{open, Neighbor{i, paths.Pattern(i), lackedGuard(&c.Routes[open], &c.Routes[i])}})
				break
			}
		}
	}
	return all
}

// takesPathOf reports whether route i forwards a pattern's paths unchanged, although it lacks a guard of the route that rewrites
// paths to them.
func (c *Config) takesPathOf(i int, guarded *Route, pattern string) bool {
	r := &c.Routes[i]
	isUnknown := !strings.HasPrefix(pattern, "/") || pattern == "/*" && guarded.Rewrite.Regex != ""
	isOtherSite := r.Match.Hosts != nil && guarded.Match.Hosts != nil && !intersect(r.Match.Hosts, guarded.Match.Hosts)
	if isUnknown || isOtherSite || r.Rewrite.ChangesPath() || r.Rewrite.Host != "" || lackedGuard(r, guarded) == "" {
		return false
	}
	return c.routeTable().Match(sampleRequest{&r.Match, cmp.Or(guarded.Match.Methods...), pattern}) == i
}

// warnOfOldPaths finds the policies that name a path as clients send it, on a route that judges the rewritten one.
func (c *Config) warnOfOldPaths(warn warnFunc) {
	var judging []*Route
	for i := range c.Routes {
		if c.Routes[i].Rewrite.Judge == "new_path" {
			judging = append(judging, &c.Routes[i])
		}
	}
	for i := 0; i < len(c.Policies) && judging != nil; i++ {
		p := &c.Policies[i]
		for _, path := range p.namedPaths() {
			hides := func(r *Route) bool {
				return (len(p.Routes) == 0 || slices.Contains(p.Routes, r.Name)) && r.rewritesAway(path)
			}
			if j := slices.IndexFunc(judging, hides); j >= 0 {
				warn(fmt.Sprintf("policies[%d]", i), "the policy %s refers to the path %s, but sees only rewritten "+
					"paths on the route %s: use the path that the endpoint receives", p.Name, path, judging[j].Name)
				break
			}
		}
	}
}

// namedPaths returns the paths that a policy's expressions compare with.
func (p *Policy) namedPaths() []string {
	expressions := []string{p.When, p.Cost, p.Settle}
	for _, o := range p.Overrides {
		expressions = append(expressions, o.When)
	}
	return expr.PathLiterals(strings.Join(expressions, " "))
}

// rewritesAway reports whether a path is one that r takes and changes.
func (r *Route) rewritesAway(path string) bool {
	w := &r.Rewrite
	if result := r.endpointPattern(); result != "/*" && mayInclude(result, path) || !mayInclude(cmp.Or(r.Match.Path, "/*"), path) {
		return false
	}
	matches, _ := regexp.MatchString(w.Regex, path) // The expression is validated.
	return w.Prefix != "" || route.TrimPrefix(path, w.StripPrefix) != path || w.Regex != "" && matches
}

// skippedAt names what a rewrite onto a neighbor's paths skips: a guard, a limit, or a policy that goes by the path.
func (c *Config) skippedAt(n Neighbor) string {
	other := &c.Routes[n.Route]
	if n.Lacks != "" || other.Rewrite.ChangesPath() {
		return n.Lacks
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		readsPath := slices.Contains(p.Dimensions, "path") || strings.Contains(p.When, "path")
		if readsPath && p.Mode != "off" && (len(p.Routes) == 0 || slices.Contains(p.Routes, other.Name)) {
			return "policy " + p.Name
		}
	}
	return ""
}

// RoutesRewritingOnto names the routes through which a path of another route may be reached past a block of that path.
func (c *Config) RoutesRewritingOnto(path string) (names []string) {
	skipped := func(n Neighbor) string {
		if c.Routes[n.Route].Rewrite.ChangesPath() || !mayInclude(n.Path, path) {
			return ""
		}
		return "block"
	}
	for _, d := range c.findDetours(skipped) {
		names = append(names, c.Routes[d.open].Name)
	}
	return names
}

// findDetours returns the first detour of each rewriting route. skipped names what is skipped at a neighbor, or returns "".
func (c *Config) findDetours(skipped func(Neighbor) string) (all []detour) {
	isUndecided := func(r Route) bool { return r.Rewrite.ChangesPath() && r.Rewrite.Judge == "" }
	if !slices.ContainsFunc(c.Routes, isUndecided) {
		return nil
	}
	table := c.routeTable()
	if table == nil {
		return nil
	}
	paths := c.EndpointPaths()
	for i := 0; i < len(c.Routes) && paths.compared < maxDetourTrials; i++ {
		if !isUndecided(c.Routes[i]) {
			continue
		}
		for _, n := range paths.Neighbors(i) {
			n.Lacks = skipped(n)
			if n.Lacks != "" && !c.isTakenEarlier(table, i, n) {
				all = append(all, detour{i, n})
				break
			}
		}
	}
	return all
}

// isTakenEarlier reports whether earlier routes certainly take all the paths that a route would rewrite to a neighbor's.
func (c *Config) isTakenEarlier(table *route.Table, i int, n Neighbor) bool {
	r, other := &c.Routes[i], &c.Routes[n.Route]
	if !r.replacesPrefix() {
		return false
	}
	w, others := &r.Rewrite, &other.Rewrite
	rewritesAlike := others.StripPrefix == w.StripPrefix && others.Prefix == w.Prefix && others.Regex == ""
	if rewritesAlike && (other.Match.Hosts == nil || slices.Equal(other.Match.Hosts, r.Match.Hosts)) {
		return true // The order of the two routes decides, as it would without their rewrites.
	}
	rest, isBelow := strings.CutPrefix(n.Path, strings.TrimSuffix(w.Prefix, "/")+"/")
	sent := strings.TrimSuffix(w.StripPrefix, "/") + "/" + rest // In it, * and :name stand for themselves.
	if !isBelow || !table.Matches(i, sampleRequest{match: &r.Match, path: sent}) {
		return false
	}
	methods := other.Match.Methods
	if len(methods) == 0 {
		methods = []string{"GET", "POST", "PUT", "PATCH", "DELETE"}
	}
	return !slices.ContainsFunc(methods, func(method string) bool { return table.Match(sampleRequest{&r.Match, method, sent}) == i })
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
