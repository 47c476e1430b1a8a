package exposure

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"weir/internal/config/routeset"
)

// predecessorsOf returns, for each route of now, the index of the route in was that took its requests, or -1.
// The match counts before the name, because a name may have passed to another route.
func predecessorsOf(was, now *routeset.Set) []int {
	byName := was.ByName()
	search := sync.OnceValue(func() func(*routeset.Route) int { return searchByMatch(was, byName) })
	all := make([]int, len(now.Routes))
	for j := range now.Routes {
		r := &now.Routes[j]
		i, exists := byName[r.Name]
		hasSameMatch := exists && reflect.DeepEqual(&was.Routes[i].Match, &r.Match)
		if !hasSameMatch || was.IsMaintenancePage(&was.Routes[i]) && !now.IsMaintenancePage(r) {
			i = search()(r)
		}
		all[j] = i
	}
	return all
}

// searchByMatch returns a function that finds the predecessor of a route whose name or match is new.
func searchByMatch(was *routeset.Set, byName map[string]int) func(*routeset.Route) int {
	byMatch, byHost := map[string]int{}, map[string]int{}
	for i := range slices.Backward(was.Routes) { // The first of two equal routes gets the requests.
		if r := &was.Routes[i]; !was.IsMaintenancePage(r) {
			byMatch[MatchKey(&r.Match)] = i
			for _, part := range splitByHost(&r.Match) {
				byHost[MatchKey(part)] = i
			}
		}
	}
	return func(r *routeset.Route) int {
		if i, ok := byMatch[MatchKey(&r.Match)]; ok {
			return i
		}
		if i, ok := byName[r.Name]; ok {
			return i
		}
		for _, part := range splitByHost(&r.Match) { // A host may have got a route of its own.
			if i, ok := byHost[MatchKey(part)]; ok {
				return i
			}
		}
		// A new canary takes some requests of the route without its conditions.
		plain := routeset.Match{Listeners: r.Match.Listeners, Hosts: r.Match.Hosts, Path: r.Match.Path}
		if i, ok := byMatch[MatchKey(&plain)]; ok {
			return i
		}
		return -1
	}
}

// MatchKey returns a text that is equal for matches with the same conditions.
func MatchKey(m *routeset.Match) string {
	return fmt.Sprint(m.Listeners, m.Hosts, cmp.Or(m.Path, "/*"), m.Methods, m.Headers, m.Query, m.When)
}

// splitByHost returns a copy of m for each of its hosts, or m itself if it has at most one.
func splitByHost(m *routeset.Match) (parts []*routeset.Match) {
	if len(m.Hosts) <= 1 {
		return []*routeset.Match{m}
	}
	for i := range m.Hosts {
		part := *m
		part.Hosts = m.Hosts[i : i+1]
		parts = append(parts, &part)
	}
	return parts
}
