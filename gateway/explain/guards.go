package explain

import (
	"weir/internal/base/printable"
	"weir/internal/config"
)

// guardsOf describes what decides who may use a route, apart from the kinds of credentials.
func guardsOf(c *config.Route) (guards []string) {
	const shown = 3
	add := func(what string, items []string) {
		if len(items) > 0 {
			guards = append(guards, what+" "+printable.List(items, shown))
		}
	}
	add("only on listener", c.Match.Listeners)
	if c.Allow != nil {
		add("allows only", *c.Allow)
	}
	if c.Deny != nil {
		add("denies", *c.Deny)
	}
	add("also has the guards of", c.GuardsOf)

	auth := c.Auth
	if auth == nil {
		return guards
	}
	if auth.Optional {
		guards = append(guards, "admits anonymous clients")
	}
	if auth.UnknownCustomer == "deny" {
		guards = append(guards, "admits only known customers")
	}
	add("requires scope", auth.Scopes)
	add("accepts issuer", auth.JWT.Issuers)
	var claims []string
	for _, claim := range auth.JWT.Claims {
		claims = append(claims, claim.Name)
	}
	add("requires claim", claims)
	return guards
}
