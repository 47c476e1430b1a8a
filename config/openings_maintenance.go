package config

import (
	"fmt"
	"net/http"
	"slices"

	"weir/gateway/route"
)

// A maintenance page is a route that only answers with a 5xx status. Removing one opens nothing if it stood in front of a site's
// routes. If it had replaced them, the protected ones may not have come back.

// closesItsPaths reports whether r is protected or internal. A maintenance page is neither.
func (r *Route) closesItsPaths() bool {
	if r.Auth != nil || r.Allow != nil || r.Deny != nil || r.Match.Listeners != nil {
		return true
	}
	return r.OnlyRefuses() && r.Respond.Status < http.StatusInternalServerError
}

// findAfterMaintenance reports the removed pages whose requests now go to new routes, of which none is protected or internal.
func (o *openings) findAfterMaintenance(pages []int) {
	previous := routeIndexes(o.was)
	var added []*Route
	var rules []route.Rule
	for j := range o.now.Routes {
		r := &o.now.Routes[j]
		if _, existed := previous[r.Name]; !existed {
			added = append(added, r)
			rules = append(rules, r.Match.rule())
		}
	}
	for _, i := range pages {
		rules = append(rules, o.was.Routes[i].Match.rule())
	}
	table, err := route.Compile(rules)
	if err != nil {
		return // The gateway says why when it compiles the same rules.
	}
	overlap := table.Overlap()
	for n, i := range pages {
		var successors []*Route
		for j, r := range added {
			if overlap(len(added)+n, j) {
				successors = append(successors, r)
			}
		}
		open := slices.IndexFunc(successors, (*Route).letsThrough)
		if open >= 0 && !slices.ContainsFunc(successors, (*Route).closesItsPaths) {
			o.add(&o.all, "", fmt.Sprintf("the route %s replaces the maintenance page %s, and no protected route came with it: "+
				"if the site had any before the maintenance, restore them", successors[open].Name, o.was.Routes[i].Name))
		}
	}
}
