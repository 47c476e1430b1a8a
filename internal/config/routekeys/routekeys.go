// Package routekeys holds the facts about a route's keys that package config and the Kubernetes controller must agree on.
package routekeys

import (
	"slices"
	"strings"
)

var joinedLists = []string{
	"deny", "guards_of", "auth.scopes", "auth.jwt.claims", "refusals", "match.headers", "match.query",
	"request.set", "request.add", "request.remove", "request.json.remove",
	"response.set", "response.add", "response.remove", "response.json.remove",
}

// IsJoined reports whether the lists at a path add up, so that a route can't drop a shared item by adding its own.
func IsJoined(path string) bool { return slices.Contains(joinedLists, path) }

var wireHeaders = []string{
	"connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade", "content-length", "expect",
}

// IsWireHeader reports whether a header belongs to one connection or frames the message. No route can change such a header.
func IsWireHeader(name string) bool { return slices.Contains(wireHeaders, strings.ToLower(name)) }
