package config

import "slices"

// RouteAuth says how the callers of a route prove who they are.
type RouteAuth struct {
	Require []string `yaml:"require" required:"true" doc:"proofs of which a request needs one: key, jwt, mtls, basic or forward"`
}

// callerDimensions describe a proven caller. A file that defines one of these names keeps its own meaning of it.
var callerDimensions = []string{"customer", "plan", "key_id"}

// CallerDimensions returns the built-in dimensions that c has besides [BuiltinDimensions]. There are none without plans, customers
// or a route with auth.
func (c *Config) CallerDimensions() []string {
	hasAuth := slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Auth != nil })
	if !hasAuth && len(c.Plans) == 0 && len(c.Customers) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(callerDimensions), func(name string) bool {
		return slices.ContainsFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name })
	})
}
