package config

import (
	"slices"
	"strings"

	"weir/gateway/route"
)

// routeIndex is a tree of path segments that finds the routes which may share a path with a pattern, in any spelling.
// It spares the warnings from comparing all pairs of routes. The zero value is empty.
type routeIndex struct {
	byField    map[string][]int // These are the routes whose segments end here, by the field of their selector.
	bySelector map[selector][]int
	below      map[string]*routeIndex // All parameters share the key anySegment.
}

const anySegment = ":"

// selector is the one value that a route requires in a field of the request, such as its host. Routes that require different
// values in the same field don't overlap. The zero value requires nothing.
type selector struct{ field, value string }

// add files route i under a path pattern.
func (x *routeIndex) add(pattern string, sel selector, i int) {
	segments, _ := segmentsOf(pattern)
	for _, s := range segments {
		if x.below == nil {
			x.below = map[string]*routeIndex{}
		}
		if x.below[s] == nil {
			x.below[s] = new(routeIndex)
		}
		x = x.below[s]
	}
	if x.byField == nil {
		x.byField = map[string][]int{}
		x.bySelector = map[selector][]int{}
	}
	x.byField[sel.field] = append(x.byField[sel.field], i)
	x.bySelector[sel] = append(x.bySelector[sel], i)
}

// find returns, in order, at least the routes that overlap a pattern and a selector. x may be nil.
func (x *routeIndex) find(pattern string, sel selector) []int {
	segments, isPrefix := segmentsOf(pattern)
	found := x.collect(nil, segments, isPrefix, sel)
	slices.Sort(found)
	return found
}

func (x *routeIndex) collect(found []int, segments []string, isPrefix bool, sel selector) []int {
	if x == nil {
		return found
	}
	for field, routes := range x.byField {
		if field == sel.field {
			routes = x.bySelector[sel]
		}
		found = append(found, routes...)
	}
	switch {
	case len(segments) > 0 && segments[0] != anySegment:
		found = x.below[segments[0]].collect(found, segments[1:], isPrefix, sel)
		found = x.below[anySegment].collect(found, segments[1:], isPrefix, sel)
	case len(segments) > 0 || isPrefix:
		for _, child := range x.below {
			found = child.collect(found, segments[min(1, len(segments)):], isPrefix, sel)
		}
	}
	return found
}

// segmentsOf returns the segments of a pattern in their loose spelling, and whether more may follow them.
func segmentsOf(pattern string) (segments []string, isPrefix bool) {
	if pattern == "" || pattern[0] == '~' {
		pattern = enclosingPrefix(pattern)
	}
	pattern, isPrefix = strings.CutSuffix(pattern, "/*")
	segments = strings.FieldsFunc(route.Loosen(route.Fold(pattern)), func(c rune) bool { return c == '/' })
	for i, s := range segments {
		if isParameter(s) {
			segments[i] = anySegment
		}
	}
	return segments, isPrefix
}

func isParameter(segment string) bool {
	return strings.HasPrefix(segment, ":") || strings.HasPrefix(segment, "{")
}

// enclosingPrefix returns a pattern such as /users/* that has only the first, literal segments of another.
func enclosingPrefix(pattern string) string {
	start := strings.TrimPrefix(fixedStart(pattern), "/")
	return "/" + start[:strings.LastIndexByte(start, '/')+1] + "*"
}

// hostSelector selects m's host if it has exactly one, without a wildcard.
func (m *Match) hostSelector() selector {
	if len(m.Hosts) != 1 || strings.Contains(m.Hosts[0], "*") {
		return selector{}
	}
	return selector{":host", strings.ToLower(m.Hosts[0])}
}

// selector selects m's only host, or else the first header value that it requires.
func (m *Match) selector() selector {
	if host := m.hostSelector(); host.field != "" {
		return host
	}
	for _, f := range m.Headers {
		if f.Value != "" {
			return selector{strings.ToLower(f.Name), f.Value}
		}
	}
	return selector{}
}

// selectors is selector for a route that may have several hosts. Its requests have at least one of the values.
func (m *Match) selectors() (all []selector) {
	if len(m.Hosts) < 2 || slices.ContainsFunc(m.Hosts, isWildcardHost) {
		return []selector{m.selector()}
	}
	for _, host := range m.Hosts {
		all = append(all, selector{":host", strings.ToLower(host)})
	}
	return all
}

func isWildcardHost(host string) bool { return strings.Contains(host, "*") }

// addMatch files route i under its path and each of its selectors.
func (x *routeIndex) addMatch(m *Match, i int) {
	for _, sel := range m.selectors() {
		x.add(m.Path, sel, i)
	}
}

// findMatch is find for each of m's selectors.
func (x *routeIndex) findMatch(m *Match) (found []int) {
	segments, isPrefix := segmentsOf(m.Path)
	for _, sel := range m.selectors() {
		found = x.collect(found, segments, isPrefix, sel)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// serverIndex has a routeIndex for each text of [Config.ServersByRoute].
type serverIndex map[string]*routeIndex

func (x serverIndex) add(servers []string, pattern string, sel selector, i int) {
	for _, server := range servers {
		if x[server] == nil {
			x[server] = new(routeIndex)
		}
		x[server].add(pattern, sel, i)
	}
}

// hasAny reports whether some route leads to one of the servers.
func (x serverIndex) hasAny(servers []string) bool {
	return slices.ContainsFunc(servers, func(server string) bool { return x[server] != nil })
}

// find is [routeIndex.find] for the routes that lead to any of the servers.
func (x serverIndex) find(servers []string, pattern string, sel selector) (found []int) {
	segments, isPrefix := segmentsOf(pattern)
	for _, server := range servers {
		found = x[server].collect(found, segments, isPrefix, sel)
	}
	slices.Sort(found)
	return slices.Compact(found)
}
