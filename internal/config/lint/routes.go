package lint

import (
	"fmt"
	"slices"

	"weir/internal/config"
	"weir/internal/config/routeset"
	"weir/internal/config/yamltree"
)

// warnOfSkippedLimits finds the requests that skip a limit, where that doesn't look intended.
func (c linter) warnOfSkippedLimits(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	for _, e := range c.SkippedLimits() {
		warn(fmt.Sprintf("routes[%d]", e.Route), "%s", e.Message)
	}
}

// warnOfRoutes finds routes that never match, and what only they would use.
func (c linter) warnOfRoutes(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	if len(c.Routes) == 0 && c.needsRoutes() {
		warn("routes", "no routes are defined, so every request gets a 404; add `routes: [{name: all, pool: …}]`")
		return
	}
	unreachable := map[string]bool{}
	for i, by := range c.RouteSet().Hidden() {
		if why := c.WhyHidden(i, by); why != "" {
			unreachable[c.Routes[i].Name] = true
			warn(fmt.Sprintf("routes[%d]", i), "no request reaches the route %s: %s on line %s %s",
				c.Routes[i].Name, c.Routes[by].Name, c.LineOfRoute(by), why)
		}
	}
	parents := namesOf(c.Policies, func(p *config.Policy) string { return p.Parent })
	for i := range c.Policies {
		p := &c.Policies[i]
		idle := len(p.Routes) > 0 && !slices.ContainsFunc(p.Routes, func(name string) bool { return !unreachable[name] })
		if idle && !p.FromAPI() && !parents.has(p.Name) {
			warn(fmt.Sprintf("policies[%d].routes", i), "the policy %s has no effect: no request reaches its routes", p.Name)
		}
	}
}

// warnOfClosedParents finds a refusal for the paths below a directory, which also takes the directory's own path from its route.
func (c linter) warnOfClosedParents(warn warnFunc) {
	if c.HasGeneratedRoutes {
		return
	}
	for _, p := range c.RouteSet().ClosedParents() {
		warn(fmt.Sprintf("routes[%d].match.path", p.Refusal), "the route %s also closes %s, which the route %s would serve; "+
			"add an earlier route with `match: {path: %[2]s}` that serves or rejects it", c.Routes[p.Refusal].Name, p.Path, c.Routes[p.Served].Name)
	}
}

// warnOfHiddenRoutes is warnOfRoutes for the routes that have guards, or whose requests go to other servers. With include it
// covers all routes, because a team cannot see in its own file that another file hides them.
func (c linter) warnOfHiddenRoutes(warn warnFunc) {
	isMisdirected := func(i int) bool {
		servers, by := c.ServersByRoute(), c.RouteSet().Hidden()[i]
		return len(servers[i])+len(servers[by]) > 0 && !routeset.Intersect(servers[i], servers[by]) && !c.Routes[by].OnlyRefuses()
	}
	c.warnOfRoutes(func(path, format string, args ...any) {
		var i int
		_, err := fmt.Sscanf(path, "routes[%d]", &i)
		if err == nil && (c.Routes[i].IsGuarded() || c.Notes().HasIncludes || isMisdirected(i)) {
			warn(path, format, args...)
		}
	})
}

// warnOfMissingWeights finds the pools of splits that get no requests although the file doesn't say weight: 0.
func (c linter) warnOfMissingWeights(warn warnFunc) {
	for i := range c.Routes {
		for j, part := range c.Routes[i].Split {
			if part.Weight > 0 {
				continue
			}
			path := fmt.Sprintf("routes[%d].split[%d]", i, j)
			if n, given := c.Locate(path + ".weight"); given && !yamltree.IsNull(n) {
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
