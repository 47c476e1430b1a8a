package config

import (
	"cmp"
	"slices"
	"strings"
)

// Applications finds the pools that run the same application, because they share a split, or because a canary route sends some of a
// later route's requests to one of them. It maps each such pool to one pool of its group. Other pools are not in the map.
//
// A canary route is one that matches by a header, a query parameter or a condition.
func (c *Config) Applications() map[string]string {
	type place struct{ hosts, path string }
	groups := poolGroups{}
	usual := map[place][]string{} // It has a pool of each later route that may take the requests for a place.
	for i := range slices.Backward(c.Routes) {
		r := &c.Routes[i]
		pool := r.Pool
		for _, part := range r.Split {
			pool = cmp.Or(pool, part.Pool)
			groups.join(pool, part.Pool)
		}
		m := &r.Match
		at := place{strings.Join(m.Hosts, " "), cmp.Or(m.Path, "/*")}
		switch {
		case pool == "":
		case len(m.Headers) > 0 || len(m.Query) > 0 || m.When != "":
			for usual[at] == nil && widen(at.path) != "" {
				at.path = widen(at.path)
			}
			for _, other := range usual[at] {
				groups.join(pool, other)
			}
		case len(m.Methods) > 0 || len(m.Listeners) > 0: // Later routes take the remaining requests.
			usual[at] = append(usual[at], pool)
		default:
			usual[at] = []string{pool}
		}
	}
	for pool := range groups {
		groups[pool] = groups.leader(pool)
	}
	return groups
}

// widen returns the pattern for the parent of a pattern's paths, such as /v1/* for /v1/users/*. It returns "" instead of /*,
// because a catch-all route usually leads to another application.
func widen(pattern string) string {
	path := strings.TrimSuffix(pattern, "/*")
	end := strings.LastIndexByte(path, '/')
	if end <= 0 {
		return ""
	}
	return path[:end] + "/*"
}

// poolGroups is a disjoint-set forest of pool names. Each pool points to another one of its group, and the leader to itself.
type poolGroups map[string]string

func (g poolGroups) leader(pool string) string {
	for g[pool] != "" && g[pool] != pool {
		pool = g[pool]
	}
	return pool
}

// join merges two groups. The smaller name leads, so that the result doesn't depend on the order of the routes.
func (g poolGroups) join(a, b string) {
	leaders := []string{g.leader(a), g.leader(b)}
	if leaders[0] == leaders[1] {
		return
	}
	for _, pool := range []string{a, b, leaders[0], leaders[1]} {
		g[pool] = slices.Min(leaders)
	}
}
