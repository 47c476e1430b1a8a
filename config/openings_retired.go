package config

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// retiredUse is the state of findRetiredUse. Its indexes go by the paths that endpoints get.
type retiredUse struct {
	*openings
	retired  []retirement
	byServer serverIndex // It has indexes of retired.
	closing  serverIndex // It has the current routes that are protected or internal.
	previous map[string]int
	overlap  func(a, b int) bool
	trials   int
}

// findRetiredUse reports the routes that newly lead to protected paths on servers which the protecting route has left.
func (o *openings) findRetiredUse() {
	moved, _ := o.now.retirementsSince(o.was, o.predecessorOf) // findInRoutes follows the routes that this edit removes.
	retired := o.now.unprotected(slices.Concat(moved, o.was.source.retired))
	if retired == nil || o.now.routeTable() == nil {
		return
	}
	f := &retiredUse{openings: o, retired: retired, byServer: serverIndex{}, closing: serverIndex{}, previous: routeIndexes(o.was)}
	f.overlap = o.now.routeTable().Overlap()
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
			o.add(&o.all, "", "too many routes use servers that protected routes have left to check them all, so a protected path may be open there")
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
	var formerServers []string // It stays empty if the route now takes or sends other paths.
	if at, existed := f.predecessorOf(open); existed && f.was.Routes[at].Match.key() == open.Match.key() && f.was.Routes[at].rewritesLike(open) {
		formerServers = f.was.ServersByRoute()[at]
	}
	if slices.Equal(formerServers, servers) || open.takesOnlyPreflights() {
		return
	}
	candidates := f.byServer.find(servers, enclosingPrefix(open.endpointPattern()), selector{})
	f.trials += len(candidates)
	for _, i := range candidates {
		left := f.retired[i]
		key := alias{route: j, path: left.Path}
		if f.reported[key] || slices.Contains(formerServers, left.Server) {
			continue
		}
		guard, guardsServers := f.guardOf(left)
		wasBeside := intersect(formerServers, guardsServers) // findPartedRoutes and findNewAliases follow such a route.
		if wasBeside || !f.bypasses(open, &guard) || f.isProtected(j, &guard) {
			continue
		}
		f.reported[key] = true
		f.add(&f.all, "", fmt.Sprintf("the route %s can reach %s at %s, where the route %s used to protect it: "+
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
		applies := f.overlap(k, j) || r.Match.Listeners != nil || open.Rewrite.ChangesPath() // Lasting warnings cover rewrites.
		return k != j && applies && r.Match.isAsBroadAs(&guard.Match) && mayInclude(r.endpointPattern(), path)
	}
	closing := f.closing.find(f.now.ServersByRoute()[j], path, selector{})
	f.trials += len(closing)
	return slices.ContainsFunc(closing, protects) || f.now.isRefusedBefore(j, guard, f.overlap)
}

// isRefusedBefore reports whether an earlier route rejects the requests that route j would send to the endpoints' path of guard.
func (c *Config) isRefusedBefore(j int, guard *Route, overlap func(a, b int) bool) bool {
	path := c.Routes[j].pathThatBecomes(guard.endpointPattern())
	for i := range j {
		r := &c.Routes[i]
		if r.OnlyRefuses() && overlap(i, j) && r.Match.isAsBroadAs(&guard.Match) && mayInclude(cmp.Or(r.Match.Path, "/*"), path) && !c.isMaintenancePage(r) {
			return true
		}
	}
	return false
}

// isAsBroadAs reports whether m has no other conditions than other's, apart from listeners, hosts and path.
func (m *Match) isAsBroadAs(other *Match) bool {
	return (m.Methods == nil || slices.Equal(m.Methods, other.Methods)) &&
		(m.Headers == nil || reflect.DeepEqual(m.Headers, other.Headers)) &&
		(m.Query == nil || reflect.DeepEqual(m.Query, other.Query)) &&
		(m.When == "" || m.When == other.When)
}

// pathThatBecomes returns a pattern for the paths that r rewrites to those of another.
func (r *Route) pathThatBecomes(pattern string) string {
	rest, hasPrefix := strings.CutPrefix(pattern, strings.TrimSuffix(r.Rewrite.Prefix, "/"))
	if !hasPrefix || !r.replacesPrefix() {
		return cmp.Or(r.Match.Path, "/*")
	}
	return strings.TrimSuffix(r.Rewrite.StripPrefix, "/") + rest
}
