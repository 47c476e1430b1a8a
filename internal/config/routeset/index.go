package routeset

import (
	"slices"
	"strings"
)

// Index is a tree of path segments that finds the routes which may share a path with a pattern, in any spelling.
// It spares a search from comparing all pairs of routes. The zero value is empty.
type Index struct {
	byField    map[string][]int // These are the routes whose segments end here, by the field of their selector.
	bySelector map[selector][]int
	below      map[string]*Index // All parameters share the key anySegment.
}

const anySegment = ":"

// selector is the one value that a route requires in a field of the request, such as its host. Routes that require different
// values in the same field don't overlap. The zero value requires nothing.
type selector struct{ field, value string }

// add files route i under a path pattern.
func (x *Index) add(pattern string, sel selector, i int) {
	node := x.nodeOf(pattern)
	if node.byField == nil {
		node.byField = map[string][]int{}
		node.bySelector = map[selector][]int{}
	}
	node.byField[sel.field] = append(node.byField[sel.field], i)
	node.bySelector[sel] = append(node.bySelector[sel], i)
}

// nodeOf returns the node for a pattern's segments, and creates it if necessary.
func (x *Index) nodeOf(pattern string) *Index {
	segments, _ := segmentsOf(pattern)
	for _, s := range segments {
		if x.below == nil {
			x.below = map[string]*Index{}
		}
		if x.below[s] == nil {
			x.below[s] = new(Index)
		}
		x = x.below[s]
	}
	return x
}

// find returns, in order, at least the routes that overlap a pattern and a selector. x may be nil.
func (x *Index) find(pattern string, sel selector) []int {
	segments, isPrefix := segmentsOf(pattern)
	found := x.collect(nil, segments, isPrefix, sel)
	slices.Sort(found)
	return found
}

func (x *Index) collect(found []int, segments []string, isPrefix bool, sel selector) []int {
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

// selector selects m's only host, or else the first header value that it requires.
func (m *Match) selector() selector {
	if len(m.Hosts) == 1 && !IsWildcardHost(m.Hosts[0]) {
		return selector{":host", strings.ToLower(m.Hosts[0])}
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
	if len(m.Hosts) < 2 || slices.ContainsFunc(m.Hosts, IsWildcardHost) {
		return []selector{m.selector()}
	}
	for _, host := range m.Hosts {
		all = append(all, selector{":host", strings.ToLower(host)})
	}
	return all
}

// IsWildcardHost reports whether a pattern matches several hosts.
func IsWildcardHost(host string) bool { return strings.Contains(host, "*") }

// AddMatch files route i under its path and each of its selectors.
func (x *Index) AddMatch(m *Match, i int) {
	for _, sel := range m.selectors() {
		x.add(m.Path, sel, i)
	}
}

// AddFirstMatch is AddMatch, but omits the selectors under which the same path already has a route.
func (x *Index) AddFirstMatch(m *Match, i int) {
	node := x.nodeOf(m.Path)
	for _, sel := range m.selectors() {
		if node.bySelector[sel] == nil {
			x.add(m.Path, sel, i)
		}
	}
}

// FindMatch returns, in order, at least the routes that overlap m.
func (x *Index) FindMatch(m *Match) (found []int) {
	segments, isPrefix := segmentsOf(m.Path)
	for _, sel := range m.selectors() {
		found = x.collect(found, segments, isPrefix, sel)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// ServerIndex has an Index for each text of [Set.Servers].
type ServerIndex map[string]*Index

// Add files route i under a pattern for the paths that it sends to the servers.
func (x ServerIndex) Add(servers []string, pattern string, i int) {
	for _, server := range servers {
		if x[server] == nil {
			x[server] = new(Index)
		}
		x[server].add(pattern, selector{}, i)
	}
}

// HasAny reports whether some route leads to one of the servers.
func (x ServerIndex) HasAny(servers []string) bool {
	return slices.ContainsFunc(servers, func(server string) bool { return x[server] != nil })
}

// Find returns, in order, at least the routes that may send a path of a pattern to any of the servers.
func (x ServerIndex) Find(servers []string, pattern string) (found []int) {
	segments, isPrefix := segmentsOf(pattern)
	for _, server := range servers {
		found = x[server].collect(found, segments, isPrefix, selector{})
	}
	slices.Sort(found)
	return slices.Compact(found)
}
