package config

import "fmt"

// This file explains why an earlier route hides a later one.

// WhyHidden is howHidden, but returns "" if hiding the route does no harm.
func (c *Config) WhyHidden(i, by int) string {
	routes := c.RouteSet()
	r, first := &routes.Routes[i], &routes.Routes[by]
	isBackup := r.OnlyRefuses() && r.Match.Path != "" && !r.Match.ExactSpelling && c.matchesLike(i, by)
	switch {
	case c.Routes[i].EncodedSlash && !c.Routes[by].EncodedSlash: // The first route refuses some of its requests, and doesn't take them.
		return ""
	case isBackup && first.IsProtected() && i < len(c.Routes)-1: // It keeps other spellings of the path from later routes to other pools.
		return ""
	case routes.IsMaintenancePage(first):
		return ""
	}
	return c.howHidden(i, by)
}

// matchesLike reports whether the route i matches all requests of the route that hides it.
func (c *Config) matchesLike(i, by int) bool {
	m := &c.Routes[i].Match
	return m.When == "" && len(m.Listeners) == 0 && c.RouteSet().Table().Covers(i, by)
}

// howHidden says how the route by hides the route i, and what to do.
func (c *Config) howHidden(i, by int) string {
	r, first := &c.Routes[i], &c.Routes[by]
	switch {
	case c.matchesLike(i, by):
		return "matches the same requests first; remove one, or add a condition to " + first.Name
	case c.routeFile(i) != c.routeFile(by):
		return fmt.Sprintf("matches all of its requests first; narrow %s, or move it to a file that is included later", first.Name)
	}
	return fmt.Sprintf("matches all of its requests first; move %s above it", r.Name)
}

// LineOfRoute returns the line of route i as messages name it.
func (c *Config) LineOfRoute(i int) string {
	return (&faultList{spans: c.source.spans}).line(c.source.place(fmt.Sprintf("routes[%d]", i)).Line)
}
