package config

import "slices"

// A route that only refuses has no servers of its own. It protects those of the site around it.

// routeBehind returns i, unless that route only refuses. Then it returns the route for the rest of its site, or -1.
func (c *Config) routeBehind(i int) int {
	if !c.Routes[i].OnlyRefuses() {
		return i
	}
	c.source.sitesOnce.Do(func() { c.source.sites = c.findSites() })
	if site, exists := c.source.sites[i]; exists {
		return site
	}
	return -1
}

// findSites maps each route that only refuses to its host's catch-all, or else to the first later route that overlaps it.
func (c *Config) findSites() map[int]int {
	sites, table := map[int]int{}, c.routeTable()
	if table == nil {
		return sites
	}
	overlaps := table.Overlap()
	var later routeIndex
	for i := range slices.Backward(c.Routes) {
		r := &c.Routes[i]
		if r.firstPool() != "" {
			later.addMatch(&r.Match, i)
		}
		if !r.OnlyRefuses() {
			continue
		}
		if all := table.Match(sampleRequest{match: &Match{Hosts: r.Match.Hosts}, path: "/*"}); all >= 0 && c.Routes[all].firstPool() != "" {
			sites[i] = all
		} else if r.Match.HasPath() {
			found := later.findMatch(&r.Match)
			if at := slices.IndexFunc(found, func(j int) bool { return overlaps(i, j) }); at >= 0 {
				sites[i] = found[at]
			}
		}
	}
	return sites
}

// siteBehind returns the route for the rest of the site if route i only refuses, or else nil.
func (c *Config) siteBehind(i int) *Route {
	if site := c.routeBehind(i); site >= 0 && site != i {
		return &c.Routes[site]
	}
	return nil
}

// serversBehind returns the servers that route i protects.
func (c *Config) serversBehind(i int) []string {
	if i = c.routeBehind(i); i < 0 {
		return nil
	}
	return c.ServersByRoute()[i]
}
