package routeset

import (
	"cmp"
	"slices"
	"strings"
)

// findApplications finds the pools that run the same application, because they share a split, or because a canary route sends some
// of a later route's requests to one of them.
func (s *Set) findApplications() map[string]string {
	groups := poolGroups{}
	for i := range s.Routes {
		for _, pool := range s.Routes[i].Pools {
			groups.join(s.Routes[i].Pools[0], pool)
		}
	}
	for canary, usual := range s.canaries {
		groups.join(s.Routes[canary].Pools[0], s.Routes[usual].Pools[0])
	}
	for pool := range groups {
		groups[pool] = groups.leader(pool)
	}
	return groups
}

// canaries yields each route that matches by a header, a query parameter or a condition, with each later route that takes its
// requests otherwise. All of them have pools.
func (s *Set) canaries(yield func(canary, usual int) bool) {
	if !slices.ContainsFunc(s.Routes, func(r Route) bool { return r.Match.IsConditional() }) || s.Table() == nil {
		return
	}
	overlap := s.Table().Overlap()
	starts := make([]string, len(s.Routes))
	for i := range s.Routes {
		starts[i] = FixedStart(s.Routes[i].Match.Path)
	}

	// Many applications live at the root, so a route there is paired only with canaries for the same path.
	var belowRoot Index
	atRoot := map[string]*Index{} // The keys are paths, so each index has only one path.
	for i := range slices.Backward(s.Routes) {
		r := &s.Routes[i]
		if !r.HasPool() {
			continue
		}
		later, pattern := &belowRoot, r.Match.Path
		if starts[i] == "/" {
			path := cmp.Or(pattern, "/*")
			if atRoot[path] == nil {
				atRoot[path] = new(Index)
			}
			later = atRoot[path]
		}
		if !r.Match.IsConditional() {
			later.add(pattern, r.Match.selector(), i)
			continue
		}
		for _, j := range later.find(pattern, r.Match.selector()) {
			usual := &s.Routes[j].Match
			isOtherSite := starts[j] == "/" && r.Match.Hosts == nil && usual.Hosts != nil
			if isOtherSite || !strings.HasPrefix(starts[i], starts[j]) || !overlap(i, j) {
				continue
			}
			if !yield(i, j) {
				return
			}
			if usual.takesTheRestOf(&r.Match) {
				break
			}
		}
	}
}

// takesTheRestOf reports whether m takes all requests that an earlier canary, which overlaps it, leaves.
func (m *Match) takesTheRestOf(canary *Match) bool {
	hasPaths := m.HasPathOf(canary) || strings.EqualFold(m.Path, FixedStart(m.Path)+"*")
	hasHosts := m.Hosts == nil || slices.Equal(m.Hosts, canary.Hosts)
	return hasPaths && hasHosts && len(m.Methods)+len(m.Listeners) == 0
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
