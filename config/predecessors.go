package config

import (
	"cmp"
	"fmt"
	"slices"
)

// predecessors returns a function that finds the route of c which took the requests of a later configuration's route.
// The match counts before the name, because a name may have passed to another route.
func (c *Config) predecessors() func(*Route) (int, bool) {
	byName := routeIndexes(c)
	byMatch, byHost := map[string]int{}, map[string]int{}
	for i := range slices.Backward(c.Routes) { // The first of two equal routes gets the requests.
		if r := &c.Routes[i]; !c.isMaintenancePage(r) {
			byMatch[r.Match.key()] = i
			for _, part := range r.Match.byHost() {
				byHost[part.key()] = i
			}
		}
	}
	return func(r *Route) (int, bool) {
		key := r.Match.key()
		if i, ok := byName[r.Name]; ok && c.Routes[i].Match.key() == key && !c.isMaintenancePage(&c.Routes[i]) {
			return i, true
		}
		if i, ok := byMatch[key]; ok {
			return i, true
		}
		if i, ok := byName[r.Name]; ok {
			return i, true
		}
		for _, part := range r.Match.byHost() { // A host may have got a route of its own.
			if i, ok := byHost[part.key()]; ok {
				return i, true
			}
		}
		// A new canary takes some requests of the route without its conditions.
		plain := Match{Listeners: r.Match.Listeners, Hosts: r.Match.Hosts, Path: r.Match.Path}
		i, ok := byMatch[plain.key()]
		return i, ok
	}
}

// key returns a text that is equal for matches with the same conditions.
func (m *Match) key() string {
	return fmt.Sprint(m.Listeners, m.Hosts, cmp.Or(m.Path, "/*"), m.Methods, m.Headers, m.Query, m.When)
}

// byHost returns a copy of m for each of its hosts, or m itself if it has at most one.
func (m *Match) byHost() (parts []*Match) {
	if len(m.Hosts) <= 1 {
		return []*Match{m}
	}
	for i := range m.Hosts {
		part := *m
		part.Hosts = m.Hosts[i : i+1]
		parts = append(parts, &part)
	}
	return parts
}
