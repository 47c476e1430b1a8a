package config

import (
	"strings"

	"weir/internal/net/acmepath"
)

// isForChallenges reports whether a route's path matches only ACME's HTTP-01 challenges.
func (r *Route) isForChallenges() bool {
	return strings.HasPrefix(r.Match.Path, acmepath.Prefix)
}

// TakesChallenges reports whether a route gets HTTP-01 challenges in clear text, in spite of redirect_https.
// A route that is not written for them must neither ask for credentials, nor answer with its other content.
func (c *Config) TakesChallenges(r *Route) bool {
	passesOn := (r.Pool != "" || len(r.Split) > 0) && !r.Rewrite.ChangesPath()
	isOpen := r.Auth == nil && !c.hasClientAuth(ClientAuth.requires)
	return r.isForChallenges() || passesOn && isOpen
}
