package config

import (
	"cmp"
	"fmt"
	"slices"
)

// warnOfHostBypasses finds paths that are guarded on some hosts, while other hosts reach them on the same servers.
func (c *Config) warnOfHostBypasses(warn warnFunc) {
	var guarded, manyHosts []int
	for i := range c.Routes {
		r := &c.Routes[i]
		hasPath := r.Match.Path != "" && r.Match.Path != "/*"
		if r.takesOnlyPreflights() {
			continue
		}
		if len(r.Match.Hosts) != 1 {
			manyHosts = append(manyHosts, i)
		}
		if len(r.Match.Hosts) > 0 && hasPath && r.IsGuarded() {
			guarded = append(guarded, i)
		}
	}
	if guarded == nil || manyHosts == nil || c.routeTable() == nil {
		return
	}
	manyHosts = manyHosts[max(0, len(manyHosts)-maxBypassRoutes):]
	table := c.routeTable()
	overlaps := table.Overlap()
	servers := c.ServersByRoute()
	for _, i := range guarded {
		for _, j := range manyHosts {
			if j <= i || !overlaps(i, j) { // An earlier route is an exception on every host.
				continue
			}
			r, open := &c.Routes[i], &c.Routes[j]
			if open.Match.Hosts != nil {
				host := c.unguardedHost(i, j)
				if host != "" && intersect(servers[i], servers[j]) && open.skipsGuardsOf(r) {
					warn(fmt.Sprintf("routes[%d].match.hosts", i), "the route %s serves the same application on %s, where it "+
						"bypasses the access controls of the route %s: add that host to %[3]s", open.Name, host, r.Name)
					break
				}
				continue
			}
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

// unguardedHost returns a host of the route open on which no earlier route has the path of the route guarded, or "".
func (c *Config) unguardedHost(guarded, open int) string {
	m := &c.Routes[guarded].Match
	for _, host := range c.Routes[open].Match.Hosts {
		sample := sampleRequest{match: &Match{Hosts: []string{host}}, method: cmp.Or(m.Methods...), path: m.Path}
		if !slices.Contains(m.Hosts, host) && c.routeTable().Match(sample) == open {
			return host
		}
	}
	return ""
}

// skipsGuardsOf reports whether r forwards paths as another route does, on one of its listeners, with weaker guards.
func (r *Route) skipsGuardsOf(other *Route) bool {
	sharesListener := len(r.Match.Listeners) == 0 || slices.ContainsFunc(r.Match.Listeners, other.isServedAt)
	a, b := &r.Rewrite, &other.Rewrite
	rewritesAlike := a.StripPrefix == b.StripPrefix && a.Prefix == b.Prefix && a.Regex == b.Regex
	return sharesListener && rewritesAlike && lackedGuard(r, other) != ""
}
