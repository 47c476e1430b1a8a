package lint

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/match/expr"
)

// idlePolicies yields the position of each policy that counts by a dimension which none of its requests has, with the warning.
// Checks and Envoy's calls can bring any dimension, so it leaves out the policies that may be meant for those.
func (c linter) idlePolicies() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		if len(c.Routes) == 0 || !c.needsRoutes() {
			return
		}
		parents := namesOf(c.Policies, func(p *config.Policy) string { return p.Parent })
		ofEnvoy := c.policiesOfRLS()
		for i := range c.Policies {
			p := &c.Policies[i]
			mayBeForChecks := c.Decides(config.DecideCheck) && len(p.Routes) == 0
			if p.Mode == "off" || ofEnvoy.has(p.Name) || mayBeForChecks {
				continue
			}
			routes := p.Routes
			if parents.has(p.Name) { // it is also charged on its children's routes
				routes = nil
			}
			if text := c.idleWarning(p, routes); text != "" && !yield(i, cmp.Or(c.unprovenWarning(p), text)) {
				return
			}
		}
	}
}

// policiesOfRLS returns the policies that rls rules name, with their ancestors.
func (c linter) policiesOfRLS() (all nameSet) {
	for i := range c.RLS {
		for _, rule := range c.RLS[i].Rules {
			all.add(rule.Policy)
		}
	}
	for range config.MaxDepth {
		for i := range c.Policies {
			if p := &c.Policies[i]; all.has(p.Name) {
				all.add(p.Parent)
			}
		}
	}
	return all
}

// idleWarning says which of a policy's dimensions no request on the routes has, or returns "". No routes stands for all. A
// condition that reads the dimension shows that the author knows.
func (c linter) idleWarning(p *config.Policy, routes []string) string {
	for _, name := range p.Needs() {
		remedy := c.remedyForAbsent(name, routes)
		if remedy == "" || c.FirstRead(p.When, expr.Bool, []string{name}) != "" {
			continue
		}
		return fmt.Sprintf(`the policy %s has no effect on its routes, because requests on those routes never have the dimension %s: %s. `+
			"If the policy is meant for the check API, add `when: %s != \"\"`", p.Name, name, remedy, name)
	}
	return ""
}

// remedyForAbsent says what to do if no request on the routes can have a dimension. It returns "" if some can.
func (c linter) remedyForAbsent(name string, routes []string) string {
	someRoute := func(has func(*config.RouteAuth) bool) bool {
		return slices.ContainsFunc(c.Routes, func(r config.Route) bool {
			return (len(routes) == 0 || slices.Contains(routes, r.Name)) && has(r.Auth)
		})
	}
	takes := func(proof string) bool { return someRoute(func(a *config.RouteAuth) bool { return a.Accepts(proof) }) }
	hasAuth := func(a *config.RouteAuth) bool { return a != nil }

	if i := slices.IndexFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == name }); i >= 0 {
		d := &c.Dimensions[i]
		endsTLS := func(l config.Listener) bool { return l.TLS && l.Decide == "" }
		seesCertificates := func(l config.Listener) bool { return endsTLS(l) && c.TLS.ClientAuthOf(&l).Verifies() }
		isListed := func(r *config.Route) bool { return len(routes) == 0 || slices.Contains(routes, r.Name) }
		switch {
		case d.Default != "" || slices.Contains(config.CallerDimensions, name):
		case d.PathParam() != "" && !slices.ContainsFunc(c.RoutesWithParam(d), isListed):
			return "add the parameter {" + d.PathParam() + "} to the paths of the policy's routes"
		case strings.HasPrefix(d.From, "cert:") && !slices.ContainsFunc(c.Listeners, endsTLS):
			return "set `tls: true` on a listener"
		case strings.HasPrefix(d.From, "cert:") && !slices.ContainsFunc(c.Listeners, seesCertificates):
			return "set `client_auth: {mode: request, ca: …}` on a listener with TLS"
		case strings.HasPrefix(d.From, "jwt:") && !c.JWT.HasKeys() && !takes("jwt"):
			return "add `auth: {require: [jwt]}` to the policy's routes"
		}
		return ""
	}
	switch {
	case name == config.KeyDimension && takes("key"):
		return "use the `key_id` or `customer` dimension"
	case name == config.KeyDimension && someRoute(hasAuth):
		return "use the `customer` dimension"
	case name == config.KeyDimension:
		return "use the `ip` dimension, or define `key` under `dimensions`"
	case c.NeedsAuth(name) && !someRoute(hasAuth):
		return "add `auth` to the policy's routes"
	case name == "key_id" && !takes("key"):
		return "use the `customer` dimension"
	case name == "plan" && len(c.Plans) == 0:
		return "define plans, or use the `customer` dimension"
	}
	return ""
}
