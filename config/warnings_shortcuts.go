package config

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"weir/gateway/route"
)

// This file finds shortcuts. A shortcut is a weaker route that sends a protected route's rewritten paths to the same servers.

func (c *Config) warnOfShortcuts(warn warnFunc) {
	c.source.shortcutsOnce.Do(func() { c.source.shortcuts = c.findShortcuts() })
	for _, s := range c.source.shortcuts.found {
		warn(fmt.Sprintf("routes[%d].rewrite", s.Route), "the route %s rewrites paths to %s, which the route %s forwards to the same "+
			"servers without the same %s: protect or remove %[3]s, or add an earlier route that rejects that path and set "+
			"`judge: client_path` in the `rewrite` section of %[1]s; if the path is meant to be public, set it on %[3]s instead",
			c.Routes[s.Route].Name, s.Path, c.Routes[s.open].Name, s.Lacks)
	}
	if name := c.source.shortcuts.stoppedAt; name != "" {
		warn("routes", "%s, so weir has not checked which other routes expose the rewritten paths of %s and later routes: "+
			"review the other routes to those servers, and set `judge: client_path` in their `rewrite` sections", tooManyPairs, name)
	}
}

// findShortcuts returns the first shortcut for each protected route. Its Path has the paths that both routes send.
func (c *Config) findShortcuts() (result detours) {
	var protected []int
	for i := range c.Routes {
		if c.Routes[i].protectsRewrittenPaths() {
			protected = append(protected, i)
		}
	}
	if protected == nil || c.routeTable() == nil {
		return result
	}
	servers := c.ServersByRoute()
	rules := make([]route.Rule, len(c.Routes)) // They match requests as endpoints get them.
	candidates := serverIndex{}
	for j := range c.Routes {
		r := &c.Routes[j]
		rules[j] = route.Rule{Hosts: r.Match.Hosts, Path: r.endpointPattern(), Methods: r.Match.Methods}
		mayRewriteToAnyPath := r.Rewrite.ChangesPath() && rules[j].Path == "/*" // findDetours reports these.
		if r.Rewrite.Host == "" && r.Rewrite.Judge != "client_path" && !mayRewriteToAnyPath && !r.takesOnlyPreflights() {
			candidates.add(servers[j], rules[j].Path, r.Match.hostSelector(), j)
		}
	}
	overlap := sync.OnceValue(func() func(i, j int) bool {
		table, _ := route.Compile(rules) // The hosts and methods have compiled before, and endpointPattern is always valid.
		return table.Overlap()
	})
	compared := 0
	for _, i := range protected {
		guarded := &c.Routes[i]
		if compared > maxDetourTrials {
			result.stoppedAt = guarded.Name
			break
		}
		others := candidates.find(servers[i], rules[i].Path, guarded.Match.hostSelector())
		compared += len(others)
		for _, j := range others {
			open := &c.Routes[j]
			if j == i || c.isMeantToShare(j, i, rules[i].Path) {
				continue
			}
			lacks := lackedGuard(open, guarded)
			if lacks == "" || !overlap()(i, j) {
				continue
			}
			if shared := sharedPattern(rules[i].Path, rules[j].Path); open.Rewrite.ChangesPath() || c.mayTake(j, shared, guarded) {
				result.found = append(result.found, detour{open: j, Neighbor: Neighbor{Route: i, Path: shared, Lacks: lacks}})
				break
			}
		}
	}
	return result
}

// protectsRewrittenPaths reports whether r has access controls, and rewrites paths to ones that weir can determine.
func (r *Route) protectsRewrittenPaths() bool {
	if !r.Rewrite.ChangesPath() || r.admitsAnyone() || r.Rewrite.Host != "" {
		return false
	}
	pattern := r.endpointPattern()
	return pattern[0] == '/' && (pattern != "/*" || !r.hasOpaqueRegex())
}

// isMeantToShare reports whether route j is a deliberate exception to the protected route i, or is left to another warning.
// pattern has the rewritten paths of route i.
func (c *Config) isMeantToShare(j, i int, pattern string) bool {
	open := &c.Routes[j]
	if c.isInternalBeside(open, &c.Routes[i]) {
		return true
	}
	if pattern != "/*" {
		return open.Rewrite.ChangesPath() // findDetours reports these.
	}
	if c.routeTable().Covers(i, j) {
		return true // findOverlaps reports these.
	}
	// The protected route stands for a whole application, so its own file may single out a part, such as /health.
	path := open.Match.Path
	hasOwnGuard := fixedStart(path) != "/" && !open.admitsAnyone()
	return c.routeFile(i) == c.routeFile(j) && (isOnePath(path) || hasOwnGuard || open.Rewrite.ChangesPath())
}

// isOnePath reports whether a pattern matches only itself.
func isOnePath(pattern string) bool { return pattern != "" && !strings.ContainsAny(pattern, "~*:{") }

// mayTake reports whether earlier routes leave route j some requests for a pattern, with a method that another route accepts.
func (c *Config) mayTake(j int, pattern string, other *Route) bool {
	match := &c.Routes[j].Match
	if strings.HasSuffix(pattern, "*") {
		pattern += "/*/*/*" // An earlier route such as /admin/{id} takes only the short paths.
	}
	methods := match.Methods
	if len(methods) == 0 {
		methods = other.Match.sampleMethods()
	}
	return slices.ContainsFunc(methods, func(method string) bool {
		first := c.routeTable().Match(sampleRequest{match, method, pattern})
		isShared := len(other.Match.Methods) == 0 || slices.Contains(other.Match.Methods, method)
		return isShared && (first < 0 || first >= j) // A sample can't satisfy a condition or every regular expression.
	})
}

// sharedPattern returns a pattern for the paths that two overlapping patterns have in common. Only b may be a regular expression.
func sharedPattern(a, b string) string {
	if b[0] == '~' {
		b = enclosingPrefix(b)
	}
	as, bs := strings.Split(a, "/"), strings.Split(b, "/")
	var shared []string
	for i := range min(len(as), len(bs)) {
		switch {
		case as[i] == "*":
			return strings.Join(append(shared, bs[i:]...), "/")
		case bs[i] == "*":
			return strings.Join(append(shared, as[i:]...), "/")
		case isParameter(bs[i]):
			shared = append(shared, as[i])
		default:
			shared = append(shared, bs[i])
		}
	}
	return strings.Join(shared, "/")
}
