package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"weir/gateway/route"
	"weir/internal/expr"
)

// This file finds the rewrites that may lead to a path which another route guards, and that don't say whether they are meant to.

// maxDetourTrials bounds the pairs of routes that one search compares. Only routes with the same servers and paths count.
const maxDetourTrials = 1_000_000

const tooManyPairs = "over a million pairs of routes send the same paths to the same servers"

// detour is a way by which a route may reach a neighbor's paths without its guards or limits.
type detour struct {
	open int // This is the index of that route.
	Neighbor
	isWhole bool     // All requests of the route take this way, apart from those in except.
	except  []string // These are single paths that earlier routes leave open.
}

// detours is the result of a search.
type detours struct {
	found     []detour
	stoppedAt string // If the search has reached maxDetourTrials, this names the first route that it has left out.
}

func (c *Config) warnOfDetours(warn warnFunc) {
	c.source.detoursOnce.Do(func() { c.source.detours = c.findDetours(c.skippedAt) })
	for _, d := range c.source.detours.found {
		format := "the route %s may rewrite a path to %s, which skips the %s of the route %s; set `judge: new_path` in the " +
			"`rewrite` section to refuse such requests, or `judge: client_path` to allow them"
		if d.isWhole { // new_path would refuse every request.
			format = "the route %s rewrites all its paths to %s, which skips the %s of the route %s: " + d.adviceIfWhole()
		}
		if d.Lacks == "refusal" && c.Routes[d.Route].Match.Hosts != nil && c.Routes[d.open].Match.Hosts == nil {
			format += "; if %[1]s belongs to another site than %[4]s, set its `match.hosts` instead"
		}
		warn(fmt.Sprintf("routes[%d].rewrite", d.open), format, c.Routes[d.open].Name, d.Path, d.Lacks, c.Routes[d.Route].Name)
	}
	if name := c.source.detours.stoppedAt; name != "" {
		warn("routes", "%s, so weir has not checked what the rewrites of %s and later routes reach: set `judge: new_path` or "+
			"`judge: client_path` in their `rewrite` sections", tooManyPairs, name)
	}
}

// adviceIfWhole says what to do about a detour that all requests of a route take.
func (d detour) adviceIfWhole() string {
	const advice = "change the route's path or rewrite, or set `judge: client_path` in the `rewrite` section to allow these requests"
	if d.Lacks == "refusal" {
		return advice
	}
	return "give both routes the same access controls and limits, " + advice
}

// warnOfClosedRoutes finds the routes on which judge: new_path refuses every request.
func (c *Config) warnOfClosedRoutes(warn warnFunc) {
	c.source.closedOnce.Do(func() {
		paths := sync.OnceValue(c.EndpointPaths)
		for i := range c.Routes {
			if w := &c.Routes[i].Rewrite; w.Judge != "new_path" || !w.ChangesPath() {
				continue
			}
			if d, ok := paths().wholeDetour(i, paths().Neighbors(i)); ok {
				c.source.closed = append(c.source.closed, d)
			}
		}
	})
	for _, d := range c.source.closed {
		unless := ""
		if len(d.except) > 0 {
			unless = " (unless the new path is " + firstFew(d.except) + ")"
		}
		warn(fmt.Sprintf("routes[%d].rewrite.judge", d.open), "the route %s answers every request with 403%s, because it rewrites all "+
			"its paths to %s, which would skip the %s of the route %s: %s",
			c.Routes[d.open].Name, unless, d.Path, d.Lacks, c.Routes[d.Route].Name, d.adviceIfWhole())
	}
}

// wholeDetour finds the neighbor that makes judge: new_path refuse every request of route i. As in the gateway, the first
// neighbor that matches a request decides. A few open paths, such as /health, don't make the route useful.
func (e *EndpointPaths) wholeDetour(i int, neighbors []Neighbor) (_ detour, ok bool) {
	r := &e.routes[i]
	own := r.Match.rule()
	own.Path = e.patterns[i]
	if r.Rewrite.Method != "" {
		own.Methods = []string{r.Rewrite.Method}
	}
	// compare reports whether a neighbor matches some of the rewritten requests, and whether it matches all of them.
	compare := func(n Neighbor) (some, all bool) {
		rule := e.routes[n.Route].Match.rule()
		rule.Path = n.Path
		if n.Lacks != "" && n.AnyHost {
			rule.Hosts = nil
		}
		pair, err := route.Compile([]route.Rule{rule, own})
		if err != nil {
			return false, false // The gateway says why when it compiles the same.
		}
		return pair.Overlap()(0, 1), pair.Covers(0, 1)
	}
	for at, n := range neighbors {
		other := &e.routes[n.Route]
		alwaysApplies := other.Match.When == "" && r.keepsListenersOf(other)
		if n.Lacks == "" || !alwaysApplies || !mayInclude(n.Path, own.Path) {
			continue
		}
		if _, all := compare(n); !all {
			continue
		}
		d := detour{open: i, Neighbor: n, isWhole: true}
		for _, open := range neighbors[:at] {
			if open.Lacks != "" || e.routes[open.Route].Rewrite.ChangesPath() {
				continue
			}
			some, all := compare(open)
			if all || some && !isOnePath(open.Path) {
				return detour{}, false
			}
			if some {
				d.except = append(d.except, open.Path)
			}
		}
		return d, true
	}
	return detour{}, false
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
	for _, d := range c.findDetours(skipped).found {
		names = append(names, c.Routes[d.open].Name)
	}
	return names
}

// findDetours returns the first detour of each rewriting route. skipped names what is skipped at a neighbor, or returns "".
func (c *Config) findDetours(skipped func(Neighbor) string) (result detours) {
	isUndecided := func(r Route) bool { return r.Rewrite.ChangesPath() && r.Rewrite.Judge == "" }
	if !slices.ContainsFunc(c.Routes, isUndecided) || c.routeTable() == nil {
		return result
	}
	paths := c.EndpointPaths()
	for i := range c.Routes {
		if !isUndecided(c.Routes[i]) {
			continue
		}
		if paths.compared > maxDetourTrials {
			result.stoppedAt = c.Routes[i].Name
			break
		}
		neighbors := paths.Neighbors(i)
		for _, n := range neighbors {
			n.Lacks = skipped(n)
			if n.Lacks == "" || c.isTakenEarlier(c.routeTable(), i, n) {
				continue
			}
			d, isWhole := paths.wholeDetour(i, neighbors)
			if !isWhole {
				d = detour{open: i, Neighbor: n}
			}
			result.found = append(result.found, d)
			break
		}
	}
	return result
}

// isTakenEarlier reports whether earlier routes certainly take all the paths that a route would rewrite to a neighbor's.
func (c *Config) isTakenEarlier(table *route.Table, i int, n Neighbor) bool {
	r, other := &c.Routes[i], &c.Routes[n.Route]
	swap, isSwap := r.prefixSwap()
	if !isSwap {
		return false
	}
	if r.rewritesLike(other) && (other.Match.Hosts == nil || slices.Equal(other.Match.Hosts, r.Match.Hosts)) {
		return true // The order of the two routes decides, as it would without their rewrites.
	}
	rest, isBelow := strings.CutPrefix(n.Path, swap.to+"/")
	sent := swap.from + "/" + rest // In it, * and :name stand for themselves.
	if !isBelow || !table.Matches(i, sampleRequest{match: &r.Match, path: sent}) {
		return false
	}
	isTaken := func(method string) bool { return table.Match(sampleRequest{&r.Match, method, sent}) == i }
	return !slices.ContainsFunc(other.Match.sampleMethods(), isTaken)
}

// sampleMethods returns the methods of m, or the usual ones if it accepts any.
func (m *Match) sampleMethods() []string {
	if len(m.Methods) > 0 {
		return m.Methods
	}
	return []string{"GET", "POST", "PUT", "PATCH", "DELETE"}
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
