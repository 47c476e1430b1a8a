package config

import (
	"fmt"
	"net/http"
	"slices"
)

// retiredUse is the state of findRetiredUse.
type retiredUse struct {
	*protectionSearch
	retired  []retirement
	byServer serverIndex // The values are positions in retired.
	previous map[string]int
}

// findRetiredUse reports the routes that newly lead to protected paths on servers which the protecting route has left.
func (o *openings) findRetiredUse() {
	moved, _ := o.now.retirementsSince(o.was, o.predecessorOf) // findInRoutes follows the routes that this edit removes.
	retired := o.now.stillRetired(slices.Concat(moved, o.was.source.retired))
	if retired == nil || o.now.routeTable() == nil {
		return
	}
	f := &retiredUse{protectionSearch: o.newProtectionSearch(), retired: retired, byServer: serverIndex{}, previous: routeIndexes(o.was)}
	for i, left := range retired {
		f.byServer.add([]string{left.Server}, left.Path, selector{}, i)
	}
	for j := range o.now.Routes {
		if f.isSpent() {
			return
		}
		f.check(j)
	}
}

// guardOf returns the route that protected a path, as if it had no rewrite, and its servers before this edit.
// If the route is gone, one that refuses all requests stands for it.
func (f *retiredUse) guardOf(left retirement) (guard Route, servers []string) {
	guard = Route{Respond: &Respond{Status: http.StatusNotFound}}
	if i, exists := f.previous[left.Route]; exists && f.was.closesItsPaths(&f.was.Routes[i]) {
		guard, servers = *f.was.Routes[i].endpointForm(), f.was.serversBehind(i)
	}
	guard.Match.Path = left.Path
	return guard, servers
}

// check reports each protected path that route j newly reaches.
func (f *retiredUse) check(j int) {
	open, servers := &f.now.Routes[j], f.now.ServersByRoute()[j]
	var former *Route
	var formerServers []string
	if at, existed := f.predecessorOf(open); existed {
		former, formerServers = &f.was.Routes[at], f.was.ServersByRoute()[at]
	}
	takesTheSame := former != nil && former.Match.key() == open.Match.key() && former.rewritesLike(open)
	if takesTheSame && slices.Equal(formerServers, servers) || open.takesOnlyPreflights() {
		return
	}
	candidates := f.byServer.find(servers, enclosingPrefix(open.endpointPattern()), selector{})
	f.trials += len(candidates)
	for _, i := range candidates {
		left := f.retired[i]
		key := alias{route: j, path: left.Path}
		guard, guardsServers := f.guardOf(left)
		wasThere := slices.Contains(formerServers, left.Server) && encloses(former.endpointPattern(), left.Path)
		lostOnlyThePath := guardsServers == nil || slices.Contains(guardsServers, left.Server)
		isKnown := wasThere && lostOnlyThePath // That loss was reported, and the path may be gone for good.
		if takesTheSame {
			// findPartedRoutes and findNewAliases follow a route that shared the guard's servers.
			isKnown = slices.Contains(formerServers, left.Server) || intersect(formerServers, guardsServers)
		}
		if isKnown || f.reported[key] || !f.bypasses(open, &guard) || f.isProtected(j, &guard) {
			continue
		}
		f.reported[key] = true
		f.add(&f.all, "", fmt.Sprintf("the route %s can reach %s on %s, where the route %s used to protect it: "+
			"protect the path there too, unless another application runs there now", open.Name, left.Path, left.Server, left.Route))
	}
}
