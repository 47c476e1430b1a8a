package lint

import (
	"fmt"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/config/faulttext"
)

// warnOfAuth finds weak password hashes, and limits by customer on routes that don't know their customers.
func (c linter) warnOfAuth(warn func(path, format string, args ...any)) {
	for _, path := range slices.Sorted(maps.Keys(c.Notes().WeakHashes)) {
		warn(path, "%s", c.Notes().WeakHashes[path])
	}
	customersPay := slices.Contains(c.Usage.By, "customer") && slices.Contains(c.CallerDimensions(), "customer")
	for i := range c.Routes {
		if r := &c.Routes[i]; r.Usage && r.Auth == nil && customersPay {
			warn(fmt.Sprintf("routes[%d]", i), "the route %s shows usage by customer, so without `auth` it always "+
				"returns 401; set `auth: {require: [key]}`", r.Name)
		}
	}
	idle := maps.Collect(c.idlePolicies()) // warnOfAccess names these
	for i := range c.Policies {
		if text := c.unprovenWarning(&c.Policies[i]); text != "" && !c.Policies[i].FromAPI() && idle[i] == "" {
			warn(fmt.Sprintf("policies[%d].dimensions", i), "%s", text)
		}
	}
}

// unprovenWarning says on which of the routes that it lists a policy counts by a caller that nobody proves, or returns "".
func (c linter) unprovenWarning(p *config.Policy) string {
	ofToken := c.IssuerDimensions()
	by := slices.IndexFunc(p.Dimensions, func(name string) bool { return c.NeedsAuth(name) || slices.Contains(ofToken, name) })
	if by < 0 || p.Mode == "off" {
		return ""
	}
	needsToken, lacking := slices.Contains(ofToken, p.Dimensions[by]), "auth"
	if needsToken {
		lacking = "auth that requires jwt"
	}
	var open []string
	for i := range c.Routes {
		r := &c.Routes[i]
		unproven := r.Auth == nil || needsToken && !r.Auth.Accepts("jwt")
		if unproven && slices.Contains(p.Routes, r.Name) {
			open = append(open, r.Name)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return fmt.Sprintf("the policy %s is keyed by %s, so it neither limits nor bills the routes without %s (%s): add `auth` to "+
		"those routes, or restrict the policy to other routes", p.Name, p.Dimensions[by], lacking, faulttext.FirstFew(open))
}
