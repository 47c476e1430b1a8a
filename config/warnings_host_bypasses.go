package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// warnOfHostBypasses finds paths that are guarded on some hosts, while other hosts reach them on the same servers.
func (c *Config) warnOfHostBypasses(warn warnFunc) {
	var guarded []int
	var manyHosts routeIndex
	for i := range c.Routes {
		r := &c.Routes[i]
		if r.takesOnlyPreflights() {
			continue
		}
		if r.Match.hostSelector().field == "" {
			manyHosts.addMatch(&r.Match, i)
		}
		if len(r.Match.Hosts) > 0 && r.IsGuarded() && (r.Match.HasPath() || !r.admitsAnyone()) {
			guarded = append(guarded, i)
		}
	}
	if guarded == nil || c.routeTable() == nil {
		return
	}
	table := c.routeTable()
	overlaps := table.Overlap()
	servers := c.ServersByRoute()
	for _, i := range guarded {
		r := &c.Routes[i]
		request := "a request with a different Host header"
		for _, j := range manyHosts.findMatch(&r.Match) {
			if j <= i || !overlaps(i, j) { // An earlier route is an exception on every host.
				continue
			}
			open := &c.Routes[j]
			isOwnException := !r.Match.HasPath() && open.Match.HasPath() && c.routeFile(i) == c.routeFile(j)
			if isOwnException || c.isInternalBeside(open, r) {
				continue
			}
			if len(open.Match.Hosts) == 1 && (!r.Match.HasPath() || open.Match.hasPathOf(&r.Match)) {
				continue // A wildcard for the very same paths says that the application tells hosts apart.
			}
			if open.Match.Hosts != nil {
				host := c.unguardedHost(r, servers[i], j)
				if host != "" && intersect(servers[i], servers[j]) && open.skipsGuardsOf(r) {
					warn(fmt.Sprintf("routes[%d].match.hosts", i), "the route %s serves the same application on %s, where it "+
						"bypasses the access controls of the route %s: add that host to %[3]s"+adviceForWildcard(host), open.Name, host, r.Name)
					break
				}
				continue
			}
			// Another proxy is assumed to have separate servers for a host that is protected as a whole.
			mayShareServers := r.Match.HasPath() && c.leavesToAProxy(open) || intersect(servers[i], servers[j])
			if mayShareServers && open.skipsGuardsOf(r) {
				advice := "remove `hosts` from " + r.Name
				if !r.Match.HasPath() { // Without its hosts, the route would hide the later one.
					advice = "give both routes the same access controls"
				}
				warn(fmt.Sprintf("routes[%d].match.hosts", i), request+" can bypass the access "+
					"controls of the route %s through the route %s, which may reach the same servers: %s, "+
					"or set `hosts` on %[2]s if the application serves each host separately", r.Name, open.Name, advice)
				break
			}
			if open.Match.When == "" && open.Match.Listeners == nil && table.Covers(j, i) {
				if !c.passesOnSpellings(j, r, servers[i]) {
					break // No later route gets these requests.
				}
				request = "a request with a different Host header and another spelling of the path, such as upper case,"
			}
		}
	}
}

// warnOfHostRewrites finds routes that rewrite the Host header to a host with protected paths, and take those paths themselves.
func (c *Config) warnOfHostRewrites(warn warnFunc) {
	rewritesHost := func(r Route) bool { return r.Rewrite.Host != "" && r.Match.Hosts != nil }
	if !slices.ContainsFunc(c.Routes, rewritesHost) || c.routeTable() == nil {
		return
	}
	protected := map[string][]int{} // The keys are hosts.
	for i := range c.Routes {
		if r := &c.Routes[i]; r.isProtected() {
			for _, host := range r.Match.Hosts {
				protected[strings.ToLower(host)] = append(protected[strings.ToLower(host)], i)
			}
		}
	}
	overlaps, servers := c.routeTable().Overlap(), c.ServersByRoute()
	for j := range c.Routes {
		open := &c.Routes[j]
		target, _, _ := strings.Cut(strings.ToLower(open.Rewrite.Host), ":")
		for _, i := range protected[target] {
			r := &c.Routes[i]
			if overlaps(i, j) || !intersect(servers[i], servers[j]) || !open.skipsGuardsOf(r) || c.isInternalBeside(open, r) {
				continue // warnOfHostBypasses reports the routes that overlap.
			}
			isDeliberate := r.Match.HasPath() && open.Match.hasPathOf(&r.Match) // It singles out the very same path.
			if host := c.unguardedHost(r, servers[i], j); host != "" && !isDeliberate {
				warn(fmt.Sprintf("routes[%d].rewrite.host", j), "the route %s forwards requests for %s as requests for %s, so it bypasses "+
					"the access controls of the route %s: add %[2]s to the hosts of that route, or add an earlier route that returns 404 for %[5]s on %[2]s",
					open.Name, host, open.Rewrite.Host, r.Name, cmp.Or(r.Match.Path, "/*"))
				break
			}
		}
	}
}

// passesOnSpellings reports whether route i takes the path of guard, but leaves its other spellings to later routes to the servers.
// A route keeps those spellings from its own servers only, unless it rejects all requests.
func (c *Config) passesOnSpellings(i int, guard *Route, servers []string) bool {
	r := &c.Routes[i]
	if !r.Match.HasPath() || r.OnlyRefuses() || r.Match.ExactSpelling || guard.Match.ExactSpelling {
		return false
	}
	return !c.leavesToAProxy(r) && !intersect(c.ServersByRoute()[i], servers)
}

func adviceForWildcard(host string) string {
	if !strings.HasPrefix(host, "*") {
		return ""
	}
	return ", or, if the path is meant to be public there, follow %[3]s with a route for the same path on that host alone"
}

// unguardedHost returns a host of the route open on which no earlier route keeps the path of guard from the servers, or "".
func (c *Config) unguardedHost(guard *Route, servers []string, open int) string {
	m := &guard.Match
	for _, host := range c.Routes[open].Match.Hosts {
		sample := sampleRequest{match: &Match{Hosts: []string{host}}, method: cmp.Or(m.Methods...), path: cmp.Or(m.Path, "/*")}
		taker := c.routeTable().Match(sample)
		reachesOpen := taker == open || taker >= 0 && taker < open && c.passesOnSpellings(taker, guard, servers)
		if reachesOpen && !slices.Contains(m.Hosts, host) {
			return host
		}
	}
	return ""
}

// skipsGuardsOf reports whether r forwards paths as another route does, on one of its listeners, with weaker guards.
func (r *Route) skipsGuardsOf(other *Route) bool {
	w := &r.Rewrite
	isJudged := w.Judge == "new_path" && w.ChangesPath() && other.endpointPattern() != "/*" // The other's guards apply on all hosts.
	return r.sharesListenerWith(other) && r.rewritesLike(other) && !isJudged && lackedGuard(r, other) != ""
}
