// Package acmepath recognizes the paths of ACME's HTTP-01 challenges (RFC 8555, section 8.3).
package acmepath

import "regexp"

// Prefix is the part of a challenge's path before the token.
const Prefix = "/.well-known/acme-challenge/"

var challenge = regexp.MustCompile("^" + regexp.QuoteMeta(Prefix) + `[\w-]+$`)

// IsChallenge reports whether path consists of Prefix and a token.
func IsChallenge(path string) bool { return challenge.MatchString(path) }
