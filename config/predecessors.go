package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// predecessorsIn returns, for each route of c, the index of the route in previous that took its requests, or -1.
// The match counts before the name, because a name may have passed to another route.
func (c *Config) predecessorsIn(previous *Config) []int {
	byName := routeIndexes(previous)
	search := sync.OnceValue(func() func(*Route) int { return previous.searchByMatch(byName) })
	all := make([]int, len(c.Routes))
	for j := range c.Routes {
		r := &c.Routes[j]
		i, exists := byName[r.Name]
		hasSameMatch := exists && reflect.DeepEqual(&previous.Routes[i].Match, &r.Match)
		if !hasSameMatch || previous.isMaintenancePage(&previous.Routes[i]) && !c.isMaintenancePage(r) {
			i = search()(r)
		}
		all[j] = i
	}
	return all
}

// searchByMatch returns a function that finds the predecessor of a route whose name or match is new.
func (c *Config) searchByMatch(byName map[string]int) func(*Route) int {
	byMatch, byHost := map[string]int{}, map[string]int{}
	for i := range slices.Backward(c.Routes) { // The first of two equal routes gets the requests.
		if r := &c.Routes[i]; !c.isMaintenancePage(r) {
			byMatch[r.Match.key()] = i
			for _, part := range r.Match.byHost() {
				byHost[part.key()] = i
			}
		}
	}
	return func(r *Route) int {
		if i, ok := byMatch[r.Match.key()]; ok {
			return i
		}
		if i, ok := byName[r.Name]; ok {
			return i
		}
		for _, part := range r.Match.byHost() { // A host may have got a route of its own.
			if i, ok := byHost[part.key()]; ok {
				return i
			}
		}
		// A new canary takes some requests of the route without its conditions.
		plain := Match{Listeners: r.Match.Listeners, Hosts: r.Match.Hosts, Path: r.Match.Path}
		if i, ok := byMatch[plain.key()]; ok {
			return i
		}
		return -1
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
