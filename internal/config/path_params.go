package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/match/expr"
	"weir/internal/match/route"
)

// This file is about dimensions that come from a parameter in a route's path, such as path:org for /orgs/{org}/*.

// PathParam returns the name of the path parameter that d comes from, or "".
func (d *Dimension) PathParam() string {
	if name, ok := strings.CutPrefix(d.From, "path:"); ok {
		return strings.TrimSpace(name)
	}
	return ""
}

// RoutesWithParam returns the routes that have the path parameter of d. It returns nil for other dimensions.
func (c *Config) RoutesWithParam(d *Dimension) (found []*Route) {
	name := d.PathParam()
	if name == "" || isDigits(name) { // A group's number means something else on each route.
		return nil
	}
	for i := range c.Routes {
		if r := &c.Routes[i]; strings.Contains(r.Match.Path, name) && route.Param(r.Match.Path, name) != nil {
			found = append(found, r)
		}
	}
	return found
}

// IgnoresSpelling reports whether some of the routes take other spellings of their paths.
func IgnoresSpelling(routes []*Route) bool {
	return slices.ContainsFunc(routes, func(r *Route) bool { return !r.Match.ExactSpelling })
}

// ParamRoutes names, for each dimension from a path parameter, the routes that have it.
func (c *Config) ParamRoutes() map[string][]string {
	all := map[string][]string{}
	for i := range c.Dimensions {
		d := &c.Dimensions[i]
		for _, r := range c.RoutesWithParam(d) {
			all[d.Name] = append(all[d.Name], r.Name)
		}
	}
	return all
}

// routesSingledOut returns the routes that p lists, or to which its path parameters confine it. params is from ParamRoutes.
func (p *Policy) routesSingledOut(params map[string][]string) []string {
	routes := p.Routes
	isEverywhere := len(routes) == 0
	for _, name := range p.Needs() {
		switch having := params[name]; {
		case having == nil:
		case isEverywhere:
			routes = having
			isEverywhere = false
		default:
			routes = slices.DeleteFunc(slices.Clone(routes), func(r string) bool { return !slices.Contains(having, r) })
		}
	}
	return routes
}

// checkPathParam checks a dimension whose source begins with "path:".
func (k *checker) checkPathParam(path string, d *Dimension) {
	name := d.PathParam()
	switch {
	case name == "" || isDigits(name):
		k.fault(path, "%s needs the name of a path parameter: use a value such as path:org for /orgs/{org}/*", quote(d.From))
	case k.c.RoutesWithParam(d) == nil:
		k.fault(path, "no route has the path parameter %s: add a segment {%s} to a route's match.path", quote(name), name)
	case slices.Contains(CallerDimensions, d.Name) && IgnoresSpelling(k.c.RoutesWithParam(d)):
		k.fault(path, "the dimension %s is compared with names in their exact spelling, but paths ignore letter case: "+
			"choose another name, or set match.exact_spelling on the routes", d.Name)
	}
}

// checkParamsInMatches refuses a route's condition that reads a path parameter, which only a matched request has.
func (k *checker) checkParamsInMatches() {
	var names []string
	for i := range k.c.Dimensions {
		d := &k.c.Dimensions[i]
		source, isExpression := strings.CutPrefix(d.From, "expr:")
		if d.PathParam() != "" || (isExpression && k.c.FirstRead(strings.TrimSpace(source), expr.String, names) != "") {
			names = append(names, d.Name)
		}
	}
	for i := range k.c.Routes {
		if name := k.c.FirstRead(k.c.Routes[i].Match.When, expr.Bool, names); name != "" {
			k.fault(fmt.Sprintf("routes[%d].match.when", i), "%s depends on a path parameter, so it is not available until the route is matched%s",
				name, inFile(": use request.path, or move the condition to a policy"))
		}
	}
}
