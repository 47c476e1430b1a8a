package config

import (
	"fmt"
	"slices"
)

// This file finds the routes that no longer share servers with a broader one, as happens halfway through a move to a new pool.
// A route guards its path at other listeners, and in other spellings, only against routes to the same servers.

// maxOverlapTrials bounds the pairs of routes that are compared.
const maxOverlapTrials = 1_000_000

// move is a group of routes that had the same servers as each other, and still do.
type move struct {
	from, to []string
	differs  bool  // It is false if the routes have kept their servers.
	routes   []int // These are ascending indexes in the new configuration.
}

// moves groups the routes that have a predecessor in the previous configuration, or that take over some paths of a route.
func (o *openings) moves() (all []*move) {
	oldServers, newServers := o.was.ServersByRoute(), o.now.ServersByRoute()
	byServers := map[string]*move{}
	for i, to := range newServers {
		at, existed := o.predecessorOf(&o.now.Routes[i])
		if !existed {
			at, existed = o.was.carvedFrom(&o.now.Routes[i])
			o.isCarved[i] = existed
		}
		if !existed || len(to) == 0 {
			continue
		}
		from := oldServers[at]
		key := fmt.Sprint(from, to)
		if byServers[key] == nil {
			byServers[key] = &move{from: from, to: to, differs: !slices.Equal(from, to)}
			all = append(all, byServers[key])
		}
		byServers[key].routes = append(byServers[key].routes, i)
	}
	return all
}

// carvedFrom finds the broader route of c that took the paths of a later configuration's route, as when a monolith is split.
func (c *Config) carvedFrom(r *Route) (int, bool) {
	if !r.Match.HasPath() || r.Match.Path[0] != '/' || c.routeTable() == nil {
		return 0, false
	}
	i := c.routeTable().Match(sampleRequest{match: &r.Match, path: r.Match.Path})
	return i, i >= 0 && !c.closesItsPaths(&c.Routes[i])
}

// partedFrom returns the groups that shared a server with m, and no longer do.
func (m *move) partedFrom(byFormerServer map[string][]*move) (parted []*move) {
	seen := map[*move]bool{}
	for _, server := range m.from {
		for _, other := range byFormerServer[server] {
			if (m.differs || other.differs) && !seen[other] && !intersect(m.to, other.to) {
				seen[other] = true
				parted = append(parted, other)
			}
		}
	}
	return parted
}

// partedRoutes yields the pairs of routes that shared servers and no longer do. The earlier route of a pair comes first.
func (o *openings) partedRoutes(yield func(earlier, later int) bool) {
	moves := o.moves()
	if !slices.ContainsFunc(moves, func(m *move) bool { return m.differs }) {
		return
	}
	byFormerServer := map[string][]*move{}
	for _, m := range moves {
		for _, server := range m.from {
			byFormerServer[server] = append(byFormerServer[server], m)
		}
	}
	for _, b := range slices.Backward(moves) {
		for _, a := range b.partedFrom(byFormerServer) {
			for _, j := range slices.Backward(b.routes) { // Catch-all routes come last.
				earlier, _ := slices.BinarySearch(a.routes, j)
				for _, i := range a.routes[:earlier] {
					if !yield(i, j) {
						return
					}
				}
			}
		}
	}
}

// findPartedRoutes reports the protected routes whose requests can now pass through a broader route to other servers.
func (o *openings) findPartedRoutes() {
	table := o.now.routeTable()
	if table == nil {
		return
	}
	overlap := table.Overlap()
	trials := 0
	for i, j := range o.partedRoutes {
		if len(o.all) > maxOpenings {
			return
		}
		trials++
		if trials > maxOverlapTrials {
			o.add(&o.all, "", "too many routes no longer use the same servers to check them all, so requests for a protected route "+
				"may pass through a broader one, until both use the same pool")
			return
		}
		if o.isCarved[i] { // A new service matters only if it takes a protected route's paths.
			continue
		}
		r, broad := &o.now.Routes[i], &o.now.Routes[j]
		how := ""
		switch {
		case !o.isCarved[j] && o.now.escapesByRewrite(broad, r):
			how = o.now.wayByRewrite(j, r)
		case !o.isCarved[j] && o.now.escapesByRewrite(r, broad):
			r, broad = broad, r
			how = o.now.wayByRewrite(i, r)
		case overlap(i, j) && !table.Covers(i, j):
			how = o.now.wayAround(r, broad)
			if how != "" && o.now.isBackedUpBefore(i, j) {
				continue
			}
		}
		if how != "" {
			o.add(&o.all, "", fmt.Sprintf("the routes %s and %s no longer use the same servers, so requests for %[1]s can pass "+
				"through %[2]s %s, until both use the same pool", r.Name, broad.Name, how))
		}
	}
}

// bypassesByRewrite reports whether r rewrites paths to those of a route that keeps them closed while both use the same servers.
func (c *Config) bypassesByRewrite(r, closed *Route) bool {
	isInternal := closed.Match.Listeners != nil && c.isMoreExposed(r, closed)
	isJudged := r.Rewrite.Judge == "new_path" && lackedGuard(r, closed) != ""
	return (isInternal || isJudged) && r.rewritesOnto(closed)
}

// escapesByRewrite also covers a rewrite without `judge`. Its own warning ends when the two routes no longer share servers.
func (c *Config) escapesByRewrite(r, closed *Route) bool {
	isUnjudged := r.Rewrite.Judge == "" && !r.rewritesLike(closed) && lackedGuard(r, closed) != ""
	return c.bypassesByRewrite(r, closed) || isUnjudged && r.rewritesOnto(closed)
}

// wayByRewrite is wayAround for the route j, which rewrites paths to those of the route closed.
func (c *Config) wayByRewrite(j int, closed *Route) string {
	if c.isRefusedBefore(j, closed) {
		return ""
	}
	path := c.Routes[j].pathThatBecomes(closed.endpointPattern())
	return "by its rewrite (to prevent that, add an earlier route that returns 404 for " + path + ")"
}

// wayAround says how requests for r can reach a broader route to other servers without r's guards, or returns "".
func (c *Config) wayAround(r, broad *Route) string {
	if c.isMoreExposed(broad, r) {
		return "on other listeners"
	}
	// A listener that only decides gives all spellings to the guarded route, whatever the pools are.
	isProxied := slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Decide == "" && broad.isServedAt(l.Name) })
	hasSpellings := r.Match.HasPath() && !r.Match.ExactSpelling
	if !isProxied || !hasSpellings || !r.IsGuarded() {
		return ""
	}
	plan := c.planWithout(r)
	if !broad.hasGuardsOf(r) || plan != "" && plan != c.planWithout(broad) {
		return "if their path is spelled differently"
	}
	return ""
}

// isBackedUpBefore reports whether a route before the route broad backs up the route guarded.
func (c *Config) isBackedUpBefore(guarded, broad int) bool {
	for i := range broad {
		if c.backsUp(i, guarded) && !c.isMaintenancePage(&c.Routes[i]) {
			return true
		}
	}
	return false
}

// backsUp reports whether the route refusal rejects all requests of the route guarded, at every listener and in every spelling.
// The routes must compile.
func (c *Config) backsUp(refusal, guarded int) bool {
	r := &c.Routes[refusal]
	isUnconditional := r.Match.When == "" && len(r.Match.Listeners) == 0 && !r.Match.ExactSpelling
	return r.OnlyRefuses() && isUnconditional && c.routeTable().Covers(refusal, guarded)
}
