package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/config/exposure"
	"weir/internal/config/faulttext"
)

// reach says which routes a policy limits.
type reach struct {
	*Policy
	listed    map[string]bool // nil for all routes
	needsAPI  bool
	needsBody bool
}

// reaches returns the reach of each policy, in order.
func (c *Config) reaches() []reach {
	body := c.bodyUse()
	all := make([]reach, len(c.Policies))
	for i := range c.Policies {
		p := &c.Policies[i]
		all[i] = reach{
			Policy:    p,
			listed:    namesOf(p.Routes, func(name *string) string { return *name }).set,
			needsAPI:  c.known.exprs.readsTokens(p.Cost) || c.known.exprs.readsTokens(p.Settle),
			needsBody: body.inPolicy(p),
		}
	}
	return all
}

func (r reach) refuses() bool { return r.MayEnforce() && r.Action != "tag" }

// kind is equal for policies that can replace each other.
func (r reach) kind() string { return fmt.Sprint(r.Policy.kind(), r.needsAPI) }

func (r reach) covers(route *Route) bool { return r.listed == nil || r.listed[route.Name] }

// obstacle returns why the policy can't count the requests of a route that it covers, or "".
func (r reach) obstacle(route *Route) string {
	switch {
	case r.needsAPI && route.API == "":
		return "tokens are counted only on routes with `api`"
	case r.needsBody && route.IgnoreBody:
		return "`ignore_body` hides the body from it"
	}
	return ""
}

func (r reach) limits(route *Route) bool { return r.covers(route) && r.obstacle(route) == "" }

func (r reach) isEverywhere() bool { return r.listed == nil && !r.needsAPI && !r.needsBody }

// forComparison is forExposures with the limits that a route has only through its settings. In a single file, a route without
// them is intended, but an edit may move requests to it.
func (e *edit) forComparison(c *Config) *exposure.Config {
	compared := c.forExposures()
	ignoresBody := slices.ContainsFunc(e.now.Routes, func(r Route) bool { return r.IgnoreBody })
	current := namesOf(e.now.Policies, func(p *Policy) string { return p.Name })
	for _, r := range c.reaches() {
		mayBeLost := r.needsAPI || (r.needsBody && ignoresBody)
		if !mayBeLost || !r.refuses() || !current.has(r.Name) { // findInPolicies judges removed and renamed policies.
			continue
		}
		limit := policyLimit + r.Name
		for i := range c.Routes {
			route := &c.Routes[i]
			limits := slices.DeleteFunc(compared.Limits[route.Name], func(other string) bool { return other == limit })
			if r.limits(route) {
				limits = append(limits, limit)
			}
			compared.Limits[route.Name] = limits
		}
	}
	return compared
}

// findInPolicies reports the policies that no longer limit some requests which are still served.
// A new policy that counts the same thing takes the place of an old one, as it does after a rename.
func (e *edit) findInPolicies() {
	previous := namesOf(e.was.Policies, func(p *Policy) string { return p.Name })
	byName, newByKind := map[string][]reach{}, map[string][]reach{}
	for _, r := range e.now.reaches() {
		if !r.refuses() {
			continue
		}
		byName[r.Name] = []reach{r}
		if !previous.has(r.Name) {
			newByKind[r.kind()] = append(newByKind[r.kind()], r)
		}
	}
	kept := e.keptRoutes()
	for i, was := range e.was.reaches() {
		if !was.refuses() {
			continue
		}
		report := func(loss string, routes []string) {
			if loss != "" {
				file, _ := e.was.source.fileOf("policies", i)
				e.add(Exposure{Kind: "policy", Name: was.Name, ID: strings.Join(routes, " ")}, file, "the policy "+was.Name+" "+loss)
			}
		}
		successors := slices.Concat(byName[was.Name], newByKind[was.kind()])
		report(e.lostRoutes(was, successors, kept))
		if own := byName[was.Name]; own != nil {
			successors = own
		}
		report(lostRequests(was, successors), nil)
		report(lostEnforcement(was, successors), nil)
		report(e.lostSharing(was, successors), nil)
	}
}

// keptRoute is a route that has kept its name, and still serves requests.
type keptRoute struct{ was, now *Route }

func (e *edit) keptRoutes() map[string]keptRoute {
	kept := map[string]keptRoute{}
	routes := e.now.RouteSet()
	current := routes.ByName()
	for i := range e.was.Routes {
		if j, exists := current[e.was.Routes[i].Name]; exists && !routes.Routes[j].TurnsAway() {
			kept[e.was.Routes[i].Name] = keptRoute{was: &e.was.Routes[i], now: &e.now.Routes[j]}
		}
	}
	return kept
}

// lostRoutes says which routes a policy no longer limits, or returns "".
func (e *edit) lostRoutes(was reach, successors []reach, kept map[string]keptRoute) (loss string, lost []string) {
	if was.listed == nil && len(successors) == 0 {
		return "no longer limits requests", nil
	}
	if slices.ContainsFunc(successors, reach.isEverywhere) {
		return "", nil
	}
	cause := ""
	for _, name := range e.was.routesCoveredBy(was.Policy) {
		route, isKept := kept[name]
		if !isKept || !was.limits(route.was) || slices.ContainsFunc(successors, func(r reach) bool { return r.limits(route.now) }) {
			continue
		}
		lost = append(lost, name)
		if len(successors) > 0 && successors[0].covers(route.now) {
			cause = ", because " + successors[0].obstacle(route.now)
		}
	}
	if lost == nil {
		return "", nil
	}
	return "no longer limits " + nameRoutes(lost) + cause, lost
}

// lostRequests reports a policy's first condition. Whether an edited one is narrower can't be known.
func lostRequests(was reach, successors []reach) string {
	isUnconditional := func(r reach) bool { return r.When == "" }
	if len(successors) == 0 || !isUnconditional(was) || slices.ContainsFunc(successors, isUnconditional) {
		return ""
	}
	return "now limits only the requests for which " + successors[0].When
}

// lostEnforcement reports a policy that has gone into shadow mode, except for some overrides.
func lostEnforcement(was reach, successors []reach) string {
	isEnforced := func(r reach) bool { return r.Mode == "enforce" }
	if len(successors) == 0 || !isEnforced(was) || slices.ContainsFunc(successors, isEnforced) {
		return ""
	}
	return "now limits only the requests of its overrides with `mode: enforce`"
}

const noLongerShared = "is no longer shared, so each gateway grants the full limit"

// lostSharing reports a limit that the gateways no longer share. A flag may enable the cluster, so the scope counts without it.
func (e *edit) lostSharing(was reach, successors []reach) string {
	endsCluster := (e.was.Cluster.Enabled || was.Scope == "strict") && !e.now.Cluster.Enabled
	isShared := func(r reach) bool { return r.Scope == "strict" || (r.Scope == "cluster" && !endsCluster) }
	if len(successors) == 0 || was.Scope == "local" || slices.ContainsFunc(successors, isShared) {
		return ""
	}
	return noLongerShared
}

func (c *Config) routesCoveredBy(p *Policy) []string {
	if len(p.Routes) > 0 {
		return p.Routes
	}
	return c.known.routes.list
}

func nameRoutes(names []string) string {
	if len(names) == 1 {
		return "the route " + names[0]
	}
	return "the routes " + faulttext.FirstFew(names)
}
