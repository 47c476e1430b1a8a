package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"weir/gateway/route"
)

// keptRoute is a route of both configurations. It may have a new name.
type keptRoute struct {
	*Route
	oldServers, newServers []string
}

func (r keptRoute) hasMoved() bool { return !slices.Equal(r.oldServers, r.newServers) }

func (o *openings) keptRoutes() (kept []keptRoute) {
	previous := routeIndexes(o.was)
	byAddress := map[string]int{}
	for i := range o.was.Routes {
		byAddress[addressedAs(&o.was.Routes[i])] = i
	}
	oldServers, newServers := o.was.ServersByRoute(), o.now.ServersByRoute()
	for i := range o.now.Routes {
		r := &o.now.Routes[i]
		at, existed := previous[r.Name]
		if !existed { // It has been renamed, or it is a canary that takes some of another route's requests.
			at, existed = byAddress[addressedAs(r)]
		}
		if existed && len(newServers[i]) > 0 {
			kept = append(kept, keptRoute{Route: r, oldServers: oldServers[at], newServers: newServers[i]})
		}
	}
	return kept
}

func addressedAs(r *Route) string {
	return fmt.Sprint(r.Match.Listeners, r.Match.Hosts, cmp.Or(r.Match.Path, "/*"))
}

// findPartedRoutes reports the routes that no longer share servers with a broader one, as happens halfway through a move to a new
// pool. A route guards its path at other listeners, and in other spellings, only against routes to the same servers.
func (o *openings) findPartedRoutes() {
	kept := o.keptRoutes()
	if !slices.ContainsFunc(kept, keptRoute.hasMoved) {
		return
	}
	var rules []route.Rule
	for _, r := range kept {
		rules = append(rules, r.Match.rule())
	}
	table, err := route.Compile(rules)
	if err != nil {
		return // The gateway says why when it compiles the same.
	}
	overlap := table.Overlap()
	trials := 0
	for j, broad := range slices.Backward(kept) { // Catch-all routes come last.
		for i, r := range kept[:j] {
			if trials++; trials > maxOverlapTrials || len(o.all) > maxOpenings {
				return
			}
			haveParted := intersect(r.oldServers, broad.oldServers) && !intersect(r.newServers, broad.newServers)
			if !haveParted || !overlap(i, j) || table.Covers(i, j) {
				continue
			}
			if how := o.now.wayAround(r.Route, broad.Route); how != "" {
				o.add(&o.all, "", fmt.Sprintf("the routes %s and %s no longer use the same servers, so requests for %[1]s can pass "+
					"through %[2]s %s, until both use the same pool", r.Name, broad.Name, how))
			}
		}
	}
}

// wayAround says how requests for r can reach a broader route to other servers without r's guards, or returns "".
func (c *Config) wayAround(r, broad *Route) string {
	hasSpellings := r.Match.Path != "" && r.Match.Path != "/*" && !r.Match.ExactSpelling
	isStricter := !broad.hasGuardsOf(r) || c.planWithout(r) != "" && c.planWithout(r) != c.planWithout(broad)
	switch {
	case c.refusesBefore(r, broad):
	case c.isMoreExposed(broad, r):
		return "on other listeners"
	case r.isGuarded() && hasSpellings && isStricter:
		return "if their path is spelled differently"
	}
	return ""
}

// refusesBefore reports whether a route before broad rejects all requests for r's path.
func (c *Config) refusesBefore(r, broad *Route) bool {
	for i := 0; &c.Routes[i] != broad; i++ {
		if other := &c.Routes[i]; other.onlyRefuses() && reflect.DeepEqual(other.Match, Match{Path: r.Match.Path}) {
			return true
		}
	}
	return false
}
