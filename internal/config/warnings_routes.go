package config

import (
	"fmt"
	"slices"

	"weir/internal/config/exposure"
	"weir/internal/config/routeset"
	"weir/internal/config/yamltree"
)

// warnOfSkippedLimits finds the requests that skip a limit, where that doesn't look intended.
func (c *Config) warnOfSkippedLimits(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	c.source.exposuresOnce.Do(func() { c.source.exposures = exposure.SkippedLimits(c.forExposures()) })
	for _, e := range c.source.exposures {
		warn(fmt.Sprintf("routes[%d]", e.Route), "%s", e.Message)
	}
}

// warnOfRoutes finds routes that never match, and what only they would use.
func (c *Config) warnOfRoutes(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	if len(c.Routes) == 0 && c.needsRoutes() {
		warn("routes", "no routes are defined, so every request gets a 404; add `routes: [{name: all, pool: …}]`")
		return
	}
	unreachable := map[string]bool{}
	for i, by := range c.routeSet().Hidden() {
		if why := c.whyHidden(i, by); why != "" {
			unreachable[c.Routes[i].Name] = true
			warn(fmt.Sprintf("routes[%d]", i), "no request reaches the route %s: %s on line %s %s",
				c.Routes[i].Name, c.Routes[by].Name, c.lineOfRoute(by), why)
		}
	}
	parents := namesOf(c.Policies, func(p *Policy) string { return p.Parent })
	for i := range c.Policies {
		p := &c.Policies[i]
		idle := len(p.Routes) > 0 && !slices.ContainsFunc(p.Routes, func(name string) bool { return !unreachable[name] })
		if idle && !p.api && !parents.has(p.Name) {
			warn(fmt.Sprintf("policies[%d].routes", i), "the policy %s has no effect: no request reaches its routes", p.Name)
		}
	}
}

// warnOfClosedParents finds a refusal for the paths below a directory, which also takes the directory's own path from its route.
func (c *Config) warnOfClosedParents(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	for _, p := range c.routeSet().ClosedParents() {
		warn(fmt.Sprintf("routes[%d].match.path", p.Refusal), "the route %s also closes %s, which the route %s would serve; "+
			"add an earlier route with `match: {path: %[2]s}` that serves or rejects it", c.Routes[p.Refusal].Name, p.Path, c.Routes[p.Served].Name)
	}
}

// whyHidden is howHidden, but returns "" if hiding the route does no harm.
func (c *Config) whyHidden(i, by int) string {
	routes := c.routeSet()
	r, first := &routes.Routes[i], &routes.Routes[by]
	isBackup := r.OnlyRefuses() && r.Match.Path != "" && !r.Match.ExactSpelling && c.matchesLike(i, by)
	switch {
	case c.Routes[i].EncodedSlash && !c.Routes[by].EncodedSlash: // The first route refuses some of its requests, and doesn't take them.
		return ""
	case isBackup && first.IsProtected() && i < len(c.Routes)-1: // It keeps other spellings of the path from later routes to other pools.
		return ""
	case routes.IsMaintenancePage(first):
		return ""
	}
	return c.howHidden(i, by)
}

// matchesLike reports whether the route i matches all requests of the route that hides it.
func (c *Config) matchesLike(i, by int) bool {
	m := &c.Routes[i].Match
	return m.When == "" && len(m.Listeners) == 0 && c.routeSet().Table().Covers(i, by)
}

// howHidden says how the route by hides the route i, and what to do.
func (c *Config) howHidden(i, by int) string {
	r, first := &c.Routes[i], &c.Routes[by]
	switch {
	case c.matchesLike(i, by):
		return "matches the same requests first; remove one, or add a condition to " + first.Name
	case c.routeFile(i) != c.routeFile(by):
		return fmt.Sprintf("matches all of its requests first; narrow %s, or move it to a file that is included later", first.Name)
	}
	return fmt.Sprintf("matches all of its requests first; move %s above it", r.Name)
}

// lineOfRoute returns the line of route i as messages name it.
func (c *Config) lineOfRoute(i int) string {
	return (&faultList{spans: c.source.spans}).line(c.source.place(fmt.Sprintf("routes[%d]", i)).Line)
}

// warnOfHiddenRoutes is warnOfRoutes for the routes that have guards, or whose requests go to other servers. With include it
// covers all routes, because a team cannot see in its own file that another file hides them.
func (c *Config) warnOfHiddenRoutes(warn warnFunc) {
	isMisdirected := func(i int) bool {
		servers, by := c.ServersByRoute(), c.routeSet().Hidden()[i]
		return len(servers[i])+len(servers[by]) > 0 && !routeset.Intersect(servers[i], servers[by]) && !c.Routes[by].OnlyRefuses()
	}
	c.warnOfRoutes(func(path, format string, args ...any) {
		var i int
		_, err := fmt.Sscanf(path, "routes[%d]", &i)
		if err == nil && (c.Routes[i].IsGuarded() || c.source.itemLines != nil || isMisdirected(i)) {
			warn(path, format, args...)
		}
	})
}

// warnOfMissingWeights finds the pools of splits that get no requests although the file doesn't say weight: 0.
func (c *Config) warnOfMissingWeights(warn warnFunc) {
	for i := range c.Routes {
		for j, part := range c.Routes[i].Split {
			if part.Weight > 0 {
				continue
			}
			path := fmt.Sprintf("routes[%d].split[%d]", i, j)
			if n, given := c.source.locate(path + ".weight"); given && !yamltree.IsNull(n) {
				continue
			}
			if part.Respond != nil {
				warn(path, "the fixed response has no weight, so no request gets it; give it a weight, or set `weight: 0` if that is intended")
			} else {
				warn(path, "the pool %s has no weight, so it gets no requests; give the pool a weight, or set `weight: 0` if that is intended", part.Pool)
			}
		}
	}
}
