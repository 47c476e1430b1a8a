package lint

import (
	"fmt"
	"slices"

	"weir/internal/config"
)

// This file finds settings that protect less than they seem to.

// warnOfDirectoryPaths finds the routes for a path such as /export/ that a plan excludes, while it includes the paths below.
func (c linter) warnOfDirectoryPaths(warn warnFunc) {
	routes := c.RouteSet()
	for i := range c.Routes {
		r := &c.Routes[i]
		plan := c.PlanWithout(r)
		if !r.Match.NamesDirectory() || plan == "" || routes.Table() == nil {
			continue
		}
		j := routes.Table().Match(routes.Routes[i].Match.Sample(r.Match.Path + "*"))
		if j > i && !c.Routes[j].OnlyRefuses() && plan != c.PlanWithout(&c.Routes[j]) {
			warn(fmt.Sprintf("routes[%d].match.path", i), "%s", config.DirectoryAdvice(r, c.Routes[j].Name))
		}
	}
}

// warnOfTrustingEveryone finds a list of trusted proxies that lets each client choose its own address.
func (c linter) warnOfTrustingEveryone(warn warnFunc) {
	for i, p := range c.Trusted() {
		if p.Bits() == 0 {
			warn(fmt.Sprintf("trusted_proxies[%d]", i), "%s trusts every client to state its own address, which defeats "+
				"blocks and limits by address: list only your proxies' addresses", p)
		}
	}
}

// warnOfForeignSyntax finds the routes that match nothing, because they are written in the syntax of another router.
func (c linter) warnOfForeignSyntax(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		for j, method := range r.Match.Methods {
			if config.WildcardMethod.MatchString(method) {
				warn(fmt.Sprintf("routes[%d].match.methods[%d]", i, j), "the route %s matches only a method that is literally named %s: "+
					"list each method, or remove `methods` to match all", r.Name, method)
			}
		}
		if r.IsGuarded() && config.ForeignPath.MatchString(r.Match.Path) {
			warn(fmt.Sprintf("routes[%d].match.path", i), "the route %s probably protects nothing, because its path uses another "+
				"router's syntax: use a form such as /users/{id}, /users/* or ~^/users$", r.Name)
		}
	}
}

// warnOfUnspecifiedAddresses finds 0.0.0.0 and :: in address lists, where they are usually meant as "everyone".
func (c linter) warnOfUnspecifiedAddresses(warn warnFunc) {
	isUnspecified := func(text string) bool { return text == "0.0.0.0" || text == "::" }
	check := func(path string, list *[]string) {
		// A long list of bad addresses may well contain them.
		if list != nil && len(*list) <= 2 && slices.ContainsFunc(*list, isUnspecified) {
			warn(path, `no client has the address 0.0.0.0 or "::": to match all addresses, write 0.0.0.0/0 and "::/0"`)
		}
	}
	check("trusted_proxies", &c.TrustedProxies)
	for i := range c.Listeners {
		check(fmt.Sprintf("listeners[%d].allow", i), c.Listeners[i].Allow)
		check(fmt.Sprintf("listeners[%d].deny", i), c.Listeners[i].Deny)
	}
	for i := range c.Routes {
		check(fmt.Sprintf("routes[%d].allow", i), c.Routes[i].Allow)
		check(fmt.Sprintf("routes[%d].deny", i), c.Routes[i].Deny)
	}
}

// warnOfIPv6Prefix finds an ipv6_prefix that a reader would expect to apply to a policy.
func (c linter) warnOfIPv6Prefix(warn warnFunc) {
	byIP := slices.IndexFunc(c.Policies, func(p config.Policy) bool { return p.Mode != "off" && slices.Contains(p.Dimensions, "ip") })
	if byIP < 0 || slices.ContainsFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == "ip" }) {
		return
	}
	for i := range c.Listeners {
		if bits := c.Listeners[i].Limits.IPv6Prefix; bits != 64 {
			warn(fmt.Sprintf("listeners[%d].limits.ipv6_prefix", i), "this applies only to connections, and the policy %s still counts each /64 "+
				"as one client: count by a dimension such as `{name: client, from: \"client_ip:32,%d\"}`", c.Policies[byIP].Name, bits)
		}
	}
}
