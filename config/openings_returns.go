package config

import (
	"fmt"
	"slices"
	"strings"
)

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.

// maxRetired is how many of the pools and servers that a route has left are remembered.
const maxRetired = 32

// Follow records the pools and servers that c's protected routes have left, in previous or before it. [Config.OpenedSince] then
// reports a later route that reaches their paths there. Call it before c is in use. Neither Config may have stored changes.
func (c *Config) Follow(previous *Config) {
	if !c.isComposed() || !previous.isComposed() {
		return
	}
	predecessorOf := previous.predecessors()
	was, now := previous.serversByApplication(), c.serversByApplication()
	retired := map[string][]string{}
	for j := range c.Routes {
		r := &c.Routes[j]
		if !c.closesItsPaths(r) {
			continue
		}
		at, existed := predecessorOf(r)
		if !existed {
			continue
		}
		inUse := withApplication(c.serversBehind(j), now)
		var left []string
		for _, server := range slices.Concat(withApplication(previous.serversBehind(at), was), previous.retiredBy(at)) {
			if len(left) < maxRetired && !slices.Contains(inUse, server) && !slices.Contains(left, server) {
				left = append(left, server)
			}
		}
		if left != nil {
			retired[r.Name] = left
		}
	}
	c.source.retired = retired
}

// retiredBy returns what [Config.Follow] has recorded for route i, the latest first.
func (c *Config) retiredBy(i int) []string { return c.source.retired[c.Routes[i].Name] }

// serversByApplication returns the names and servers of the pools that share an application, as in a canary. Its keys and values
// are texts of [Config.ServersByRoute].
func (c *Config) serversByApplication() map[string][]string {
	all := map[string][]string{}
	for i := range c.Pools {
		p := &c.Pools[i]
		if leader := c.Applications()[p.Name]; leader != "" {
			all[poolText(leader)] = slices.Concat(all[poolText(leader)], []string{poolText(p.Name)}, p.servers())
		}
	}
	return all
}

// withApplication returns a route's servers, followed by the others that run its application.
func withApplication(servers []string, byApplication map[string][]string) []string {
	if len(servers) == 0 {
		return nil
	}
	return slices.Concat(servers, byApplication[servers[0]])
}

// returns is the state of findReturns.
type returns struct {
	*openings
	left     serverIndex // It has the previous routes under what they had left, by the paths that their endpoints get.
	closing  serverIndex // It has the current protected routes in the same way.
	refusing routeIndex
	overlap  func(a, b int) bool
}

// findReturns reports the routes that newly lead to protected paths on servers which the protecting route has left.
func (o *openings) findReturns() {
	if len(o.was.source.retired) == 0 || o.now.routeTable() == nil {
		return
	}
	f := o.newReturns()
	for j, servers := range o.now.ServersByRoute() {
		open := &o.now.Routes[j]
		var formerServers []string
		at, existed := o.predecessorOf(open)
		if existed {
			formerServers = o.was.ServersByRoute()[at]
		}
		isSame := existed && o.was.Routes[at].Match.key() == open.Match.key() && o.was.Routes[at].rewritesLike(open)
		if isSame && !joinsAPool(formerServers, servers) || open.takesOnlyPreflights() {
			continue
		}
		var judged []string
		for _, i := range f.left.find(servers, enclosingPrefix(open.endpointPattern()), selector{}) {
			guard := &o.was.Routes[i]
			wasThere := isSame && intersect(formerServers, o.was.retiredBy(i))
			wasBeside := isSame && intersect(formerServers, o.was.serversBehind(i)) // Other checks follow such a route.
			if len(o.all) > maxOpenings || wasThere || wasBeside || slices.Contains(judged, guard.endpointPattern()) || !f.reaches(open, guard) {
				continue
			}
			judged = append(judged, guard.endpointPattern())
			if !f.hasCounterpart(j, guard.endpointPattern()) {
				o.add(&o.all, "", fmt.Sprintf("the route %s can reach %s without the access controls of the route %s, on a pool or server that "+
					"%[3]s has left: protect the path there too, unless another application runs there now", open.Name, guard.endpointPattern(), guard.Name))
			}
		}
	}
}

// joinsAPool reports whether a route has got another pool. Its pool's own addresses may change without notice.
func joinsAPool(was, now []string) bool {
	return slices.ContainsFunc(now, func(text string) bool { return strings.HasPrefix(text, poolText("")) && !slices.Contains(was, text) })
}

func (o *openings) newReturns() *returns {
	f := &returns{openings: o, left: serverIndex{}, closing: serverIndex{}, overlap: o.now.routeTable().Overlap()}
	for i := range o.was.Routes {
		f.left.add(o.was.retiredBy(i), o.was.Routes[i].endpointPattern(), selector{}, i)
	}
	for j, servers := range o.now.ServersByRoute() {
		switch r := &o.now.Routes[j]; {
		case !o.now.closesItsPaths(r):
		case r.OnlyRefuses():
			f.refusing.addMatch(&r.Match, j)
		default:
			f.closing.add(servers, r.endpointPattern(), selector{}, j)
		}
	}
	return f
}

// reaches reports whether open sends some paths of guard to its endpoints, for clients that guard keeps out.
func (f *returns) reaches(open, guard *Route) bool {
	a, b := open.endpointPattern(), guard.endpointPattern()
	skipsGuards := lackedGuard(open, guard) != "" && !f.now.isInternalBeside(open, guard)
	skipsListeners := !guard.IsGuarded() && f.now.isMoreExposed(open, guard)
	return (mayInclude(a, b) || mayInclude(b, a)) && (skipsGuards || skipsListeners) && open.mayBeAliasOf(guard)
}

// hasCounterpart reports whether some route keeps the endpoints' path from route j.
func (f *returns) hasCounterpart(j int, path string) bool {
	open := &f.now.Routes[j]
	protects := func(k int) bool {
		r := &f.now.Routes[k]
		applies := f.overlap(k, j) || r.Match.Listeners != nil || open.Rewrite.ChangesPath() // The lasting warnings cover the rest.
		return k != j && applies && mayInclude(r.endpointPattern(), path)
	}
	refuses := func(k int) bool {
		return k < j && f.overlap(k, j) && strings.HasSuffix(f.now.Routes[k].Match.Path, path)
	}
	return slices.ContainsFunc(f.closing.find(f.now.ServersByRoute()[j], path, selector{}), protects) ||
		slices.ContainsFunc(f.refusing.findMatch(&open.Match), refuses)
}
