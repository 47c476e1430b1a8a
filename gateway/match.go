package gateway

import (
	"strings"

	"weir/config"
	"weir/gateway/route"
)

// A request's path has three forms. The endpoint gets it as it was sent, without dot segments (carrier.SentPath). Routes, logs and
// purges go by the normalised one (carrier.Path). Limits go by one that is also the same for all escapes that a server may decode
// (Exchange.Path), so that no spelling has a bucket of its own.

var (
	noRoute      = Verdict{Reason: NoRoute, Detail: "no route matches this host, path and method"}
	slashRefused = Verdict{Reason: BadRequest, Detail: "path has an encoded slash (%2F), which only a route with encoded_slash: true allows", Close: true}
)

// direct finds the request's route, and whether the request ends at the gateway although the route has a pool.
func (x *Exchange) direct() Verdict {
	options := x.car.Method() == "OPTIONS"
	if options {
		if v := x.judgePreflight(); x.preflight {
			return v
		}
	}
	v := x.findRoute()
	if why := x.ambiguous(); why != "" {
		return Verdict{Reason: BadRequest, Detail: why}
	}
	switch {
	case v.Reason != Pass || x.route.targets == nil:
	case x.hops == maxHops:
		return looping
	case options:
		n, counts := x.maxForwards()
		x.lastHop = counts && n == 0
	}
	return v
}

// findRoute sets the request's route, and the path that limits go by.
func (x *Exchange) findRoute() Verdict {
	table, path := x.snap.table, x.car.Path()
	slashed := false
	if strings.IndexByte(path, '%') >= 0 {
		if slashed = strings.Contains(path, route.EncodedSlash); !x.snap.comparesEscapes {
			path = route.Fold(path)
		}
		x.limitPath = path
	}
	n := table.Match(x)
	if slashed {
		// The endpoint may read %2F as a slash. A route that matches only that reading gets the request, or /admin%2Fusers would
		// pass by the limits of /admin/*.
		decoded := route.DecodeSlashes(path)
		x.limitPath = decoded
		other := table.Match(x)
		if x.limitPath = path; other >= 0 && !table.Matches(other, x) {
			n = other
		}
		x.limitPath = decoded
	}
	if x.route = nil; n >= 0 {
		x.route = x.snap.routes[n]
	}
	switch {
	case slashed && (n < 0 || !x.route.conf.EncodedSlash):
		return slashRefused
	case n < 0:
		return noRoute
	}
	return Verdict{}
}

// comparesEscapes reports whether an expression looks for an escaped reserved character, such as %40, in the path. It would never
// find one in a folded path.
func comparesEscapes(c *config.Config) (found bool) {
	look := func(expressions ...string) {
		for _, e := range expressions {
			found = found || strings.Contains(e, "path") && route.Fold(e) != e
		}
	}
	for i := range c.Dimensions {
		look(c.Dimensions[i].From)
	}
	for i := range c.Routes {
		look(c.Routes[i].Match.When, c.Routes[i].Priority.From)
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		look(p.When, p.Cost, p.Settle)
		for _, o := range p.Overrides {
			look(o.When)
		}
	}
	return found
}
