// Package routing decides which routes apply to a request, beyond the first one that matches it.
//
// A request may be another spelling of a guarded route's path, or may ask for a path that only other listeners serve. It may be
// rewritten to a path that another route protects, or passed on untouched to an endpoint that reads it as one. The gateway applies
// these rules to real requests. The search for exposures applies them to made-up ones, so both always agree.
package routing

import (
	"slices"

	"weir/internal/match/route"
)

// Route has the facts about a route that the rules need.
type Route struct {
	Name string
	Rule route.Rule

	Listeners     []string   // If it is not empty, the route is internal: its paths are closed on all other listeners.
	AtAnyListener route.Rule // This is Rule without the test of Listeners. It is needed only if there are some.
	When          string     // This is the text of the route's condition.
	ExactSpelling bool
	RawPath       bool // The route passes paths on untouched.

	IsGuarded   bool // The route has an access control, or refuses all requests.
	IsLimited   bool // It has a limit or a price that other routes lack.
	OnlyRefuses bool
	Redirects   bool
	TurnsAway   bool // It answers every request with a redirect or an error.
	OnlyDecides bool // It has no target, so another proxy chooses the servers.
	HasPool     bool

	Applications []string // The route's pools run these.
	Servers      []string // Routes that have one of these in common may reach the same application.

	NewPath   func(normal string) []byte // It is nil unless the route rewrites paths.
	NewMethod string                     // It is empty unless the route rewrites the method.

	// EndpointRule adapts a rule of the route to the requests that its endpoints get. isKnown is false if they may get any path.
	EndpointRule func(route.Rule) (_ route.Rule, isKnown bool)
}

// SharesEndpoints reports whether the requests of two routes may end at the same place. Where another proxy sends them is unknown.
func (r *Route) SharesEndpoints(other *Route) bool {
	if r.OnlyDecides || other.OnlyDecides || !r.HasPool && !other.HasPool {
		return true
	}
	return intersect(r.Applications, other.Applications)
}

func intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

// Requests reads one kind of request, such as the gateway's. Its methods get the values that the caller passed to this package.
type Requests interface {
	// Origin returns the names of the request's listener and of its route. The route is "" if it has none.
	Origin(h route.Head) (listener, routeName string)

	// Match matches the request as if it had the given normalized path, and leaves it unchanged. A method that is not empty
	// replaces the request's.
	Match(h route.Head, set PathSet, path, method string) PathMatch
}

// PathSet has rules, and their other spellings.
type PathSet struct {
	Table     *route.Table
	Spellings *route.Spellings
}

// PathMatch is the result of [Requests.Match].
type PathMatch struct {
	Rule       int               // It is the first rule that matches, or -1.
	Lookalikes []route.Lookalike // These rules match only another spelling.
	Path       string            // It is the path as the rules saw it.
}

// Router is immutable and safe for concurrent use. The numbers of its rules are indexes of Routes.
type Router struct {
	Routes []Route
	Table  *route.Table

	// Spellings keeps /Admin/users and /admin;x/users from passing the guards and limits of /admin/users by way of another route.
	// It is nil if no route has any.
	Spellings *route.Spellings

	requests Requests
	internal *internalPaths // It is nil if no route is tied to listeners.
	indirect *indirectPaths // It is nil if no route has RawPath.
}

// Compile returns the router for routes, which it keeps. proxies reports whether a listener serves requests itself.
func Compile(routes []Route, requests Requests, proxies func(listener string) bool) (*Router, error) {
	rules := make([]route.Rule, len(routes))
	for i := range routes {
		rules[i] = routes[i].Rule
	}
	table, err := route.Compile(rules)
	if err != nil {
		return nil, err
	}
	t := &Router{Routes: routes, Table: table, requests: requests}
	t.Spellings = table.Spellings(func(n int) bool {
		r := &routes[n]
		if r.ExactSpelling || r.Redirects { // A redirect may be what corrects the spelling.
			return false
		}
		return r.IsGuarded || r.IsLimited
	})
	if t.indirect, err = t.compileIndirectPaths(); err != nil {
		return nil, err
	}
	t.internal, err = t.compileInternalPaths(rules, proxies)
	return t, err
}

// Respelling says which routes apply to a request that is another spelling of their paths.
type Respelling struct {
	route.Lookalike       // This route serves the request.
	Others          []int // The guards of these routes apply too, or a spelling could lead to a weaker route.
}

// Respell gives a request the first guarded or limited route that its endpoint could take it for. One that refuses comes first.
// own is the route that matches the request as it is spelled, or -1. With byPool, routes to other pools don't count.
// Respell changes found.
func (t *Router) Respell(own int, found []route.Lookalike, byPool bool) (_ Respelling, ok bool) {
	if own >= 0 && t.Routes[own].TurnsAway {
		return Respelling{}, false
	}
	refuses := func(l route.Lookalike) bool { return t.Routes[l.Rule].OnlyRefuses }
	if at := slices.IndexFunc(found, refuses); at >= 0 {
		return Respelling{Lookalike: found[at]}, true
	}
	if own >= 0 && byPool {
		found = slices.DeleteFunc(found, func(l route.Lookalike) bool { return !t.Routes[own].SharesEndpoints(&t.Routes[l.Rule]) })
	}
	if len(found) == 0 {
		return Respelling{}, false
	}
	respelling := Respelling{Lookalike: found[0]}
	if own >= 0 {
		respelling.Others = []int{own}
	}
	for _, l := range found[1:] {
		respelling.Others = append(respelling.Others, l.Rule)
	}
	return respelling, true
}
