package config

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// retiredUse is the state of findRetiredUse. Its indexes are keyed by the paths that endpoints get.
type retiredUse struct {
	*openings
	retired  []retirement
	byServer serverIndex // The values are positions in retired.
	closing  serverIndex // It has the current routes that are protected or internal.
	previous map[string]int
	trials   int
}

// findRetiredUse reports the routes that newly lead to protected paths on servers which the protecting route has left.
func (o *openings) findRetiredUse() {
	moved, _ := o.now.retirementsSince(o.was, o.predecessorOf) // findInRoutes follows the routes that this edit removes.
	retired := o.now.stillRetired(slices.Concat(moved, o.was.source.retired))
	if retired == nil || o.now.routeTable() == nil {
		return
	}
	f := &retiredUse{openings: o, retired: retired, byServer: serverIndex{}, closing: serverIndex{}, previous: routeIndexes(o.was)}
	for i, left := range retired {
		f.byServer.add([]string{left.Server}, left.Path, selector{}, i)
	}
	for j, servers := range o.now.ServersByRoute() {
		if r := &o.now.Routes[j]; o.now.closesItsPaths(r) {
			f.closing.add(servers, r.endpointPattern(), selector{}, j)
		}
	}
	for j := range o.now.Routes {
		if len(o.all) > maxOpenings {
			return
		}
		if f.trials > maxOverlapTrials {
			o.add(&o.all, "", "weir could not check all routes to servers that protected routes no longer use, so a protected path may be open there")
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
		guard, servers = f.was.Routes[i], f.was.serversBehind(i)
	}
	guard.Match.Path = left.Path
	guard.Rewrite = Rewrite{Host: guard.Rewrite.Host}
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
		isKnown := wasThere && guardsServers == nil // The removal of the guard was reported, and its path may be gone for good.
		if takesTheSame {                           // findPartedRoutes and findNewAliases follow a route that shared the guard's servers.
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

// bypasses reports whether open sends some paths of guard to its endpoints, for clients that guard keeps out.
func (f *retiredUse) bypasses(open, guard *Route) bool {
	own, guarded := open.endpointPattern(), guard.endpointPattern()
	isPart := guarded != "/*" && mayInclude(guarded, own) // A part of a whole application is a deliberate exception.
	skipsGuards := lackedGuard(open, guard) != "" && !f.now.isInternalBeside(open, guard)
	skipsListeners := !guard.IsGuarded() && f.now.isMoreExposed(open, guard)
	return (mayInclude(own, guarded) || isPart) && (skipsGuards || skipsListeners) && open.mayBeAliasOf(guard)
}

// isProtected reports whether another route protects the path of guard from route j.
func (f *retiredUse) isProtected(j int, guard *Route) bool {
	open, path := &f.now.Routes[j], guard.endpointPattern()
	protects := func(k int) bool {
		r := &f.now.Routes[k]
		applies := f.now.hasHostsOf(k, j) || r.Match.Listeners != nil || open.Rewrite.ChangesPath() // Lasting warnings cover rewrites.
		return k != j && applies && r.Match.isAsBroadAs(&guard.Match) && encloses(r.endpointPattern(), path)
	}
	closing := f.closing.find(f.now.ServersByRoute()[j], path, selector{})
	f.trials += len(closing)
	if slices.ContainsFunc(closing, protects) {
		return true
	}
	f.trials += j / routesPerTrial
	return f.now.isRefusedBefore(j, guard)
}

// routesPerTrial is about how many routes can be scanned in the time of one comparison.
const routesPerTrial = 100

// isRefusedBefore reports whether an earlier route rejects all requests that route j would send to the endpoints' path of guard.
func (c *Config) isRefusedBefore(j int, guard *Route) bool {
	path := c.Routes[j].pathThatBecomes(guard.endpointPattern())
	for i := range j {
		r := &c.Routes[i]
		if !r.OnlyRefuses() || r.Match.Listeners != nil || !encloses(r.Match.Path, path) {
			continue
		}
		if c.hasHostsOf(i, j) && r.Match.isAsBroadAs(&guard.Match) && !c.isMaintenancePage(r) {
			return true
		}
	}
	return false
}

// hasHostsOf reports whether route i matches all hosts of route j. The routes must compile.
func (c *Config) hasHostsOf(i, j int) bool {
	lacks := func(host string) bool { return !c.routeTable().NamesHost(i, strings.ToLower(host)) }
	hosts := c.Routes[j].Match.Hosts
	return c.Routes[i].Match.Hosts == nil || hosts != nil && !slices.ContainsFunc(hosts, lacks)
}

// isAsBroadAs reports whether m has no other conditions than other's, apart from listeners, hosts and path.
func (m *Match) isAsBroadAs(other *Match) bool {
	return (m.Methods == nil || slices.Equal(m.Methods, other.Methods)) &&
		(m.Headers == nil || reflect.DeepEqual(m.Headers, other.Headers)) &&
		(m.Query == nil || reflect.DeepEqual(m.Query, other.Query)) &&
		(m.When == "" || m.When == other.When)
}
