package config

import (
	"fmt"
	"net/http"
	"slices"
)

// warnOfHostBypasses finds paths that are guarded on some hosts, while other hosts reach them on the same servers.
func (c *Config) warnOfHostBypasses(warn warnFunc) {
	var guarded, anyHost []int
	for i := range c.Routes {
		r := &c.Routes[i]
		hasPath := r.Match.Path != "" && r.Match.Path != "/*"
		switch {
		case slices.Equal(r.Match.Methods, []string{http.MethodOptions}): // Preflights carry no credential.
		case len(r.Match.Hosts) == 0:
			anyHost = append(anyHost, i)
		case hasPath && r.isGuarded():
			guarded = append(guarded, i)
		}
	}
	if guarded == nil || anyHost == nil || c.routeTable() == nil {
		return
	}
	anyHost = anyHost[max(0, len(anyHost)-maxBypassRoutes):]
	table := c.routeTable()
	overlaps := table.Overlap()
	servers := c.ServersByRoute()
	for _, i := range guarded {
		for _, j := range anyHost {
			if j < i || !overlaps(i, j) { // An earlier route is an exception on every host.
				continue
			}
			r, open := &c.Routes[i], &c.Routes[j]
			if (c.leavesToAProxy(open) || intersect(servers[i], servers[j])) && open.skipsGuardsOf(r) {
				warn(fmt.Sprintf("routes[%d].match.hosts", i), "a request with a different Host header can bypass the access "+
					"controls of the route %s through the route %s, which may reach the same servers: remove `hosts` from %[1]s, "+
					"or set `hosts` on %[2]s if the application serves each host separately", r.Name, open.Name)
				break
			}
			if open.Match.When == "" && open.Match.Listeners == nil && table.Covers(j, i) {
				break // No later route gets these requests.
			}
		}
	}
}

// skipsGuardsOf reports whether r forwards paths as another route does, on one of its listeners, with weaker guards.
func (r *Route) skipsGuardsOf(other *Route) bool {
	sharesListener := len(r.Match.Listeners) == 0 || slices.ContainsFunc(r.Match.Listeners, other.isServedAt)
	a, b := &r.Rewrite, &other.Rewrite
	rewritesAlike := a.StripPrefix == b.StripPrefix && a.Prefix == b.Prefix && a.Regex == b.Regex
	return sharesListener && rewritesAlike && lackedGuard(r, other) != ""
}
