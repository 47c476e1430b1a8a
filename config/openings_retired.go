package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// retiredUse is the state of findRetiredUse. Its indexes go by the paths that endpoints get.
type retiredUse struct {
	*openings
	guards   serverIndex // It has the previous routes, under the servers that they have left.
	closing  serverIndex // It has the current routes that are protected or internal.
	refusing routeIndex  // It has the current routes that only refuse, by their match.
	overlap  func(a, b int) bool
	trials   int
}

// findRetiredUse reports the routes that newly lead to protected paths on servers which the protecting route has left.
func (o *openings) findRetiredUse() {
	if len(o.was.source.retired) == 0 || o.now.routeTable() == nil {
		return
	}
	f := &retiredUse{openings: o, guards: serverIndex{}, closing: serverIndex{}, overlap: o.now.routeTable().Overlap()}
	f.indexGuards()
	f.indexCurrentRoutes()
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

// indexGuards leaves out the servers that a route has returned to. Many sites often protect the same path, so it takes only one
// route of each kind.
func (f *retiredUse) indexGuards() {
	returnedTo := map[int][]string{}
	for j := range f.now.Routes {
		if r := &f.now.Routes[j]; f.now.closesItsPaths(r) {
			if at, existed := f.predecessorOf(r); existed {
				returnedTo[at] = append(returnedTo[at], f.now.serversBehind(j)...)
			}
		}
	}
	kinds := guardKinds{}
	for i := range f.was.Routes {
		r := &f.was.Routes[i]
		left := slices.DeleteFunc(slices.Clone(f.was.retiredBy(i)), func(server string) bool { return slices.Contains(returnedTo[i], server) })
		if len(left) > 0 && kinds.add(r, f.was.serversBehind(i), left) {
			f.guards.add(left, r.endpointPattern(), selector{}, i)
		}
	}
}

func (f *retiredUse) indexCurrentRoutes() {
	for j, servers := range f.now.ServersByRoute() {
		switch r := &f.now.Routes[j]; {
		case !f.now.closesItsPaths(r):
		case r.OnlyRefuses():
			f.refusing.addMatch(&r.Match, j)
		default:
			f.closing.add(servers, r.endpointPattern(), selector{}, j)
		}
	}
}

// check reports each protected path that route j newly reaches.
func (f *retiredUse) check(j int) {
	open, servers := &f.now.Routes[j], f.now.ServersByRoute()[j]
	var formerServers []string // It stays empty if the route now takes or sends other paths.
	if at, existed := f.predecessorOf(open); existed && f.was.Routes[at].Match.key() == open.Match.key() && f.was.Routes[at].rewritesLike(open) {
		formerServers = f.was.ServersByRoute()[at]
	}
	if !usesNewPool(formerServers, servers) || open.takesOnlyPreflights() {
		return
	}
	candidates := f.guards.find(servers, enclosingPrefix(open.endpointPattern()), selector{})
	f.trials += len(candidates)
	reported := map[string]bool{}
	for _, i := range candidates {
		guard := &f.was.Routes[i]
		path := guard.endpointPattern()
		wasThere := intersect(formerServers, f.was.retiredBy(i))
		wasBeside := intersect(formerServers, f.was.serversBehind(i)) // findPartedRoutes and findNewAliases follow such a route.
		if wasThere || wasBeside || reported[path] || !f.bypasses(open, guard) || f.isProtected(j, guard) {
			continue
		}
		reported[path] = true
		place := servers[slices.IndexFunc(servers, func(server string) bool { return slices.Contains(f.was.retiredBy(i), server) })]
		f.add(&f.all, "", fmt.Sprintf("the route %s can reach %s at %s, where the route %s used to protect it: "+
			"protect the path there too, unless another application runs there now", open.Name, path, place, guard.Name))
	}
}

// usesNewPool reports whether a route has a pool that it didn't have. It ignores changes of addresses within a pool.
func usesNewPool(was, now []string) bool {
	return slices.ContainsFunc(now, func(text string) bool { return strings.HasPrefix(text, poolText("")) && !slices.Contains(was, text) })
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
	refuses := func(k int) bool {
		m := &f.now.Routes[k].Match
		return k < j && f.overlap(k, j) && m.isAsBroadAs(&guard.Match) && mayInclude(cmp.Or(m.Path, "/*"), open.pathThatBecomes(path))
	}
	closing, refusing := f.closing.find(f.now.ServersByRoute()[j], path, selector{}), f.refusing.findMatch(&open.Match)
	f.trials += len(closing) + len(refusing)
	return slices.ContainsFunc(closing, protects) || slices.ContainsFunc(refusing, refuses)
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
