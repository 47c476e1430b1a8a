package config

import (
	"slices"
	"strings"

	"weir/internal/match/expr"
)

// IsOmittable reports whether a client can leave the dimension without a value, by leaving out a header, parameter or cookie.
func (d *Dimension) IsOmittable() bool {
	isElsewhere := func(source string) bool {
		kind, _, _ := strings.Cut(source, ":")
		return kind != "header" && kind != "query" && kind != "cookie"
	}
	return d.From != "" && d.Default == "" && !d.Trusted && !slices.ContainsFunc(d.Sources(), isElsewhere)
}

// CountsByAddress reports whether the policy counts a request by its address if that omits an omittable dimension.
// It doesn't if the dimension is its `distinct`, or if its `when` excludes such a request.
func (p *Policy) CountsByAddress(dimension string, env *expr.Env) bool {
	return dimension != p.Distinct && !expr.RequiresValue(env, p.When, dimension)
}

// CountedByAddress returns the names of the active policies that count some requests by address, in place of a dimension.
func (c *Config) CountedByAddress() (names []string) {
	var omittable nameSet
	for i := range c.Dimensions {
		if d := &c.Dimensions[i]; d.IsOmittable() {
			omittable.add(d.Name)
		}
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		isCounted := func(name string) bool { return omittable.has(name) && p.CountsByAddress(name, c.known.exprs.env) }
		if p.Mode != "off" && !p.ByDescriptor() && slices.ContainsFunc(p.Dimensions, isCounted) {
			names = append(names, p.Name)
		}
	}
	return names
}

// OnlyKeysReach reports whether an API key has authenticated each request that counts against a policy. It ignores
// the routes of the policy's children.
func (c *Config) OnlyKeysReach(p *Policy) bool {
	for i := range c.Routes {
		r := &c.Routes[i]
		isCovered := len(p.Routes) == 0 || slices.Contains(p.Routes, r.Name)
		if isCovered && !r.Auth.acceptsOnlyKeys() {
			return false
		}
	}
	return true
}

// acceptsOnlyKeys reports whether each request that passes has an API key. a may be nil.
func (a *RouteAuth) acceptsOnlyKeys() bool {
	return a.Accepts("key") && len(a.Require) == 1 && !a.admitsAnonymous()
}
