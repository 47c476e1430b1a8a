package routeset

import (
	"cmp"
	"slices"
	"strings"
)

// PoolText begins the text of a pool among those of [Set.Servers].
const PoolText = "pool "

func (s *Set) findServers() [][]string {
	byPool := make(map[string][]string, len(s.Pools))
	for name, servers := range s.Pools {
		byPool[name] = slices.Concat([]string{PoolText + cmp.Or(s.Applications()[name], name)}, servers)
	}
	all := make([][]string, len(s.Routes))
	for i := range s.Routes {
		for _, pool := range s.Routes[i].AnsweringPools() {
			if all[i] == nil { // Most routes have one pool, and share its list.
				all[i] = byPool[pool]
			} else {
				all[i] = slices.Concat(all[i], byPool[pool])
			}
		}
	}
	return all
}

// AnsweringPools returns the pools whose responses r may send to its clients.
func (r *Route) AnsweringPools() []string {
	if r.FallbackPool == "" {
		return r.Pools
	}
	return slices.Concat(r.Pools, []string{r.FallbackPool})
}

// SharePool reports whether two routes use pools of one application. A common address is not enough.
func (s *Set) SharePool(i, j int) bool {
	servers := s.Servers()
	return slices.ContainsFunc(servers[i], func(text string) bool {
		return strings.HasPrefix(text, PoolText) && slices.Contains(servers[j], text)
	})
}

// SiteBehind returns the route for the rest of the site if route i only refuses, or else nil.
func (s *Set) SiteBehind(i int) *Route {
	if site, exists := s.sites()[i]; exists {
		return &s.Routes[site]
	}
	return nil
}

// ServersBehind returns the servers that route i protects. A route that only refuses protects those of the site around it.
func (s *Set) ServersBehind(i int) []string {
	if site, exists := s.sites()[i]; exists {
		return s.Servers()[site]
	}
	return s.Servers()[i]
}

// findSites maps each route that only refuses to its host's catch-all, or else to the first later route that overlaps it.
func (s *Set) findSites() map[int]int {
	sites, table := map[int]int{}, s.Table()
	if table == nil {
		return sites
	}
	overlaps := table.Overlap()
	var later Index
	for i := range slices.Backward(s.Routes) {
		r := &s.Routes[i]
		if r.HasPool() {
			later.AddMatch(&r.Match, i)
		}
		if !r.OnlyRefuses() {
			continue
		}
		site := Match{Hosts: r.Match.Hosts}
		if all := table.Match(site.Sample("/*")); all >= 0 && s.Routes[all].HasPool() {
			sites[i] = all
		} else if r.Match.HasPath() {
			found := later.FindMatch(&r.Match)
			if at := slices.IndexFunc(found, func(j int) bool { return overlaps(i, j) }); at >= 0 {
				sites[i] = found[at]
			}
		}
	}
	return sites
}
