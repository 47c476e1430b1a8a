package config

import (
	"cmp"
	"slices"
	"strings"
)

// maxCanaryTrials bounds the pairs of routes that are compared.
const maxCanaryTrials = 100_000

// Applications finds the pools that run the same application, because they share a split, or because a canary route sends some of a
// later route's requests to one of them. It maps each such pool to one pool of its group. Other pools are not in the map.
func (c *Config) Applications() map[string]string {
	groups := poolGroups{}
	for i := range c.Routes {
		for _, part := range c.Routes[i].Split {
			groups.join(c.Routes[i].firstPool(), part.Pool)
		}
	}
	for _, pair := range c.canaries() {
		groups.join(c.Routes[pair.earlier].firstPool(), c.Routes[pair.later].firstPool())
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

// canaries pairs each route that matches by a header, a query parameter or a condition with the later routes that take its
// requests otherwise. All of them have pools.
func (c *Config) canaries() (pairs []routePair) {
	later := routeIndex{}
	trials := 0
	for i := len(c.Routes) - 1; i >= 0 && trials < maxCanaryTrials; i-- {
		r := &c.Routes[i]
		m := &r.Match
		if r.firstPool() == "" {
			continue
		}
		if len(m.Headers) == 0 && len(m.Query) == 0 && m.When == "" {
			later.add(r, fixedStart(m.Path), i)
			continue
		}
		var candidates []int
		for start := fixedStart(m.Path); start != ""; start = parentOf(start) {
			candidates = append(candidates, later.mayMatchHostsOf(r, start)...)
		}
		slices.Sort(candidates)
		for _, j := range candidates {
			trials++
			other := &c.Routes[j].Match
			if !m.mayYieldTo(other) {
				continue
			}
			pairs = append(pairs, routePair{earlier: i, later: j})
			if other.takesTheRestOf(m) {
				break
			}
		}
	}
	return pairs
}

// mayYieldTo reports whether a later match may take a canary's requests. At the root it must be for the same paths and site,
// because many applications live there.
func (m *Match) mayYieldTo(later *Match) bool {
	sharesHost := later.Hosts == nil || intersect(m.Hosts, later.Hosts)
	if fixedStart(later.Path) == "/" {
		return sharesHost && m.hasPathOf(later)
	}
	return (sharesHost || m.Hosts == nil) && !differInASegment(m.Path, later.Path)
}

// takesTheRestOf reports whether m takes all requests that an earlier canary, which may yield to it, leaves.
func (m *Match) takesTheRestOf(canary *Match) bool {
	hasPaths := m.hasPathOf(canary) || strings.EqualFold(m.Path, fixedStart(m.Path)+"*")
	hasHosts := m.Hosts == nil || slices.Equal(m.Hosts, canary.Hosts)
	return hasPaths && hasHosts && len(m.Methods)+len(m.Listeners) == 0
}

// differInASegment reports whether no path can match two patterns, as far as their segments show.
func differInASegment(a, b string) bool {
	if strings.HasPrefix(a, "~") || strings.HasPrefix(b, "~") {
		return false
	}
	as, bs := strings.Split(a, "/"), strings.Split(b, "/")
	for i := range min(len(as), len(bs)) {
		if !strings.ContainsAny(as[i]+bs[i], "*:{") && !strings.EqualFold(as[i], bs[i]) {
			return true
		}
	}
	isLonger := func(long, short []string) bool {
		return len(long) > len(short) && long[len(short)] != "*" && short[len(short)-1] != "*"
	}
	return isLonger(as, bs) || isLonger(bs, as)
}

func (m *Match) hasPathOf(other *Match) bool { return cmp.Or(m.Path, "/*") == cmp.Or(other.Path, "/*") }

// parentOf returns /v1/ for /v1/users/. It returns "" instead of /, because a catch-all route usually leads to another application.
func parentOf(start string) string {
	end := strings.LastIndexByte(strings.TrimSuffix(start, "/"), '/')
	if end <= 0 {
		return ""
	}
	return start[:end+1]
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
