package config

import (
	"fmt"
	"regexp"
	"strings"
)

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
