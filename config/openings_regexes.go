package config

import (
	"fmt"
	"slices"
)

// findBesideOpaqueRegexes reports the new routes that send every path to servers where a protected route's paths are unknown.
func (o *openings) findBesideOpaqueRegexes() {
	guards := serverIndex{}
	for i, servers := range o.was.ServersByRoute() {
		if r := &o.was.Routes[i]; r.hasOpaqueRegex() && r.endpointPattern() == "/*" && o.was.closesItsPaths(r) {
			guards.add(servers, "/*", selector{}, i)
		}
	}
	if len(guards) == 0 {
		return
	}
	for j, servers := range o.now.ServersByRoute() {
		open := &o.now.Routes[j]
		at, existed := o.predecessorOf(open)
		if existed && o.was.Routes[at].Match.hasPathOf(&open.Match) && o.was.Routes[at].rewritesLike(open) {
			servers = without(servers, o.was.ServersByRoute()[at])
		}
		if len(o.all) > maxOpenings || open.endpointPattern() != "/*" || o.now.closesItsPaths(open) {
			continue
		}
		found := guards.find(servers, "/*", selector{})
		isBypassed := func(i int) bool {
			guard := &o.was.Routes[i]
			return !open.rewritesLike(guard) || !encloses(open.Match.Path, guard.Match.Path) // The order of routes decides otherwise.
		}
		if n := slices.IndexFunc(found, isBypassed); n >= 0 {
			o.add(&o.all, "", fmt.Sprintf("the route %s may reach the paths that the route %s protects, because weir can't tell which paths "+
				"its regex produces: use strip_prefix and prefix in %[2]s instead, or protect those paths too", open.Name, o.was.Routes[found[n]].Name))
		}
	}
}
