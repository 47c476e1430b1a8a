// Package vhost selects the virtual host of a name. The TLS handshake and the check of a request's Host both use it, so they agree.
package vhost

import "strings"

// Any is the pattern that matches every name, including the empty one.
const Any = "*"

// None is what [Index.Find] returns if no pattern matches.
const None = -1

// Index finds the most specific of some host patterns. It is immutable.
type Index struct {
	exact    map[string]int
	suffixes map[string]int // The key of "*.example.com" is ".example.com".
	fallback int
}

// NewIndex indexes distinct patterns. Each is a name, a wildcard such as "*.example.com", or [Any].
func NewIndex(patterns []string) *Index {
	x := &Index{exact: map[string]int{}, suffixes: map[string]int{}, fallback: None}
	for i, pattern := range patterns {
		name, isWildcard := strings.CutPrefix(strings.ToLower(pattern), "*")
		switch {
		case pattern == Any:
			x.fallback = i
		case isWildcard:
			x.suffixes[name] = i
		default:
			x.exact[name] = i
		}
	}
	return x
}

// Find returns the position of the pattern that a name selects: the exact name, or else the longest wildcard, or else [Any].
// A wildcard matches at any depth. Letter case and a trailing dot are ignored. Find doesn't allocate for a name in lower case.
func (x *Index) Find(name string) int {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if n, ok := x.exact[name]; ok {
		return n
	}
	for i := 1; i < len(name) && len(x.suffixes) > 0; i++ {
		if name[i] != '.' {
			continue
		}
		if n, ok := x.suffixes[name[i:]]; ok {
			return n
		}
	}
	return x.fallback
}
