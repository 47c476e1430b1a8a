package config

import (
	"cmp"
	"slices"
	"strings"
)

// Applications finds the pools that run the same application, because they share a split, or because a canary route sends some of a
// later route's requests to one of them. It maps each such pool to one pool of its group. Other pools are not in the map.
// The caller must not change the result.
func (c *Config) Applications() map[string]string {
	c.source.applicationsOnce.Do(func() { c.source.applications = c.findApplications() })
	return c.source.applications
}

func (c *Config) findApplications() map[string]string {
	groups := poolGroups{}
	for i := range c.Routes {
		for _, part := range c.Routes[i].Split {
			groups.join(c.Routes[i].firstPool(), part.Pool)
		}
	}
	for canary, usual := range c.canaries {
		groups.join(c.Routes[canary].firstPool(), c.Routes[usual].firstPool())
	}
	for pool := range groups {
		groups[pool] = groups.leader(pool)
	}
	return groups
}

// firstPool returns the route's pool, the first one of its split, or "".
func (r *Route) firstPool() string {
	if len(r.Split) > 0 {
		return r.Split[0].Pool
	}
	return r.Pool
}

// canaries yields each route that matches by a header, a query parameter or a condition, with each later route that takes its
// requests otherwise. All of them have pools.
func (c *Config) canaries(yield func(canary, usual int) bool) {
	if !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Match.isConditional() }) || c.routeTable() == nil {
		return
	}
	overlap := c.routeTable().Overlap()
	starts := c.fixedStarts()

	// Many applications live at the root, so a route there is paired only with canaries for the same path.
	var belowRoot routeIndex
	atRoot := map[string]*routeIndex{} // The keys are paths, so each index has only one path.
	for i := range slices.Backward(c.Routes) {
		r := &c.Routes[i]
		if r.firstPool() == "" {
			continue
		}
		later, pattern := &belowRoot, r.Match.Path
		if starts[i] == "/" {
			path := cmp.Or(pattern, "/*")
			if atRoot[path] == nil {
				atRoot[path] = new(routeIndex)
			}
			later = atRoot[path]
		}
		if !r.Match.isConditional() {
			later.add(pattern, r.Match.selector(), i)
			continue
		}
		for _, j := range later.find(pattern, r.Match.selector()) {
			usual := &c.Routes[j].Match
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

// isConditional reports whether m depends on a header, a query parameter or an expression.
func (m *Match) isConditional() bool { return len(m.Headers) > 0 || len(m.Query) > 0 || m.When != "" }

// fixedStarts returns the fixedStart of each route's path.
func (c *Config) fixedStarts() []string {
	starts := make([]string, len(c.Routes))
	for i := range c.Routes {
		starts[i] = fixedStart(c.Routes[i].Match.Path)
	}
	return starts
}

// takesTheRestOf reports whether m takes all requests that an earlier canary, which overlaps it, leaves.
func (m *Match) takesTheRestOf(canary *Match) bool {
	hasPaths := m.hasPathOf(canary) || strings.EqualFold(m.Path, fixedStart(m.Path)+"*")
	hasHosts := m.Hosts == nil || slices.Equal(m.Hosts, canary.Hosts)
	return hasPaths && hasHosts && len(m.Methods)+len(m.Listeners) == 0
}

// HasPath reports whether m matches only some paths.
func (m *Match) HasPath() bool { return m.Path != "" && m.Path != "/*" }

func (m *Match) hasPathOf(other *Match) bool { return cmp.Or(m.Path, "/*") == cmp.Or(other.Path, "/*") }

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
