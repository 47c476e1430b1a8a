package config

import (
	"fmt"
	"regexp"
	"strings"
)

// This file finds settings that protect less than they seem to.

// negatedField finds a header or query parameter that must differ from a value. The condition fails if the field is absent.
var negatedField = regexp.MustCompile(`request\.(headers|query)\[["'][^\]]*\]\s*!=|!\(?request\.(headers|query)\[["']`)

// warnOfNegatedFields finds the protected routes that a request skips by leaving a field out, because a failed condition is false.
func (c *Config) warnOfNegatedFields(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		testsPresence := strings.Contains(r.Match.When, " in request.")
		if r.Match.When != "" && r.isGuarded() && !testsPresence && negatedField.MatchString(r.Match.When) {
			warn(fmt.Sprintf("routes[%d].match.when", i), "a request without this header or parameter skips the route %s, because the "+
				`condition then fails: read it as in request.headers[?"name"].orValue("")`, r.Name)
		}
	}
}

// warnOfDirectoryPaths finds the protected routes for a path such as /staff/, below which a later route lets everybody in.
// In nginx, such a path is a prefix.
func (c *Config) warnOfDirectoryPaths(warn warnFunc) {
	for i := range c.Routes {
		r := &c.Routes[i]
		path := r.Match.Path
		isDirectory := len(path) > 1 && path[0] == '/' && strings.HasSuffix(path, "/") && !r.Match.ExactSpelling
		if !isDirectory || !r.isGuarded() || c.routeTable() == nil {
			continue
		}
		j := c.routeTable().Match(sampleRequest{match: &r.Match, path: path + "*"})
		if j <= i || c.Routes[j].onlyRefuses() {
			continue
		}
		plan := c.planWithout(r)
		if lackedGuard(&c.Routes[j], r) != "" || plan != "" && plan != c.planWithout(&c.Routes[j]) {
			warn(fmt.Sprintf("routes[%d].match.path", i), "the route %s protects only %s, and the paths below it go to the route %s: "+
				"write %[2]s* to protect those too, or remove the trailing slash", r.Name, path, c.Routes[j].Name)
		}
	}
}

// warnOfTrustingEveryone finds a list of trusted proxies that lets each client choose its own address.
func (c *Config) warnOfTrustingEveryone(warn warnFunc) {
	for i, p := range c.Trusted() {
		if p.Bits() == 0 {
			warn(fmt.Sprintf("trusted_proxies[%d]", i), "%s trusts every client to state its own address, which defeats "+
				"address lists, blocks and limits by address: list only your proxies' addresses", p)
		}
	}
}
