package translate

import (
	"math"
	"slices"
	"strings"

	weirroute "weir/internal/match/route"
)

// Host patterns are exact names, wildcards such as *.example.com, or the empty string for every host.

func checkHost(pattern string) error {
	if pattern == "" {
		return nil
	}
	return weirroute.ParseHost(pattern)
}

// covers reports whether every host that inner matches is also matched by outer.
func covers(outer, inner string) bool {
	suffix, isWildcard := strings.CutPrefix(outer, "*")
	return outer == "" || outer == inner || isWildcard && strings.HasSuffix(inner, suffix)
}

// intersect returns the patterns that a route with these host names serves on a listener.
func intersect(listener string, route []string) []string {
	if len(route) == 0 {
		return []string{listener}
	}
	var common []string
	for _, host := range route {
		switch {
		case covers(listener, host):
			common = append(common, host)
		case covers(host, listener):
			common = append(common, listener)
		}
	}
	slices.Sort(common)
	return slices.Compact(common)
}

// specificity orders the patterns that match one host: the highest value wins. Different patterns with the same value have no
// host in common.
func specificity(pattern string) int {
	switch {
	case pattern == "":
		return 0
	case pattern[0] == '*':
		return strings.Count(pattern, ".")
	}
	return math.MaxInt
}
