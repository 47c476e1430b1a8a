package exposure

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"weir/config/internal/routeset"
)

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.
// weir no longer keeps that history. This file serves the deprecated functions of package config.

// maxRetired is how many retirements are remembered.
const maxRetired = 10_000

// Retirement is a pool or server on which a route no longer protects its path.
type Retirement struct {
	Server string `json:"server"` // This is a pool, an address or a host, as in placesOf.
	Path   string `json:"path"`   // This is the pattern as endpoints get it.
	Route  string `json:"route"`
}

// RetirementsOf returns the paths and servers that the protected routes of previous have left in c.
func RetirementsOf(previous, c *routeset.Set) (all []Retirement) {
	was := serversByApplication(previous)
	now := serversByApplication(c)
	paths := newProbePaths()
	inUse := map[int][]string{} // The keys are previous routes.
	for j, i := range predecessorsOf(previous, c) {
		if i >= 0 && !dropsPathsOf(c, j, &previous.Routes[i]) {
			inUse[i] = append(inUse[i], withApplication(c.ServersBehind(j), now)...)
		}
	}
	for i := range previous.Routes {
		r := &previous.Routes[i]
		if !previous.Protects(r) {
			continue
		}
		left := without(withApplication(previous.ServersBehind(i), was), inUse[i])
		if left != nil && inUse[i] == nil && hasPageFor(c, r, paths) { // The site may come back on other servers.
			left = slices.Concat(left, hostPlaces(r))
		}
		for _, server := range left {
			for _, path := range paths.endpointPatterns(r) {
				all = append(all, Retirement{Server: server, Path: path, Route: r.Name})
			}
		}
	}
	return all
}

// hasPageFor reports whether a placeholder page or a redirect now answers the requests of a previous route.
func hasPageFor(c *routeset.Set, was *routeset.Route, paths *probePaths) bool {
	if c.Table() == nil || was.Match.Hosts == nil && was.EndpointPattern() == "/*" {
		return false
	}
	i := c.Table().Match(was.Match.Sample(cmp.Or(paths.ownPaths(was)...)))
	return i >= 0 && c.Routes[i].IsPlaceholder()
}

// dropsPathsOf reports whether route j is protected, but lacks some paths that the endpoints of its predecessor got. Narrowing a
// route that protected a whole application doesn't count, because that history would cause a warning about every later route.
func dropsPathsOf(c *routeset.Set, j int, predecessor *routeset.Route) bool {
	if !c.Protects(&c.Routes[j]) {
		return false
	}
	path := predecessor.EndpointPattern()
	return path != "/*" && !routeset.Encloses(c.Routes[j].EndpointPattern(), path)
}

// WithNewServers extends the retirements from pools to the servers that those pools have in c, which keeps them if a pool is renamed.
func WithNewServers(c *routeset.Set, retired []Retirement) (all []Retirement) {
	for _, left := range retired {
		all = append(all, left)
		if name, isPool := strings.CutPrefix(left.Server, routeset.PoolText); isPool {
			for _, left.Server = range c.Pools[name] {
				all = append(all, left)
			}
		}
	}
	return all
}

// StillRetired drops duplicates and the paths that c protects again, and keeps at most maxRetired.
func StillRetired(c *routeset.Set, all []Retirement) (open []Retirement) {
	if len(all) == 0 {
		return nil
	}
	type place struct{ server, path string }
	isRetired := map[string]bool{}
	for _, left := range all {
		isRetired[left.Server] = true
	}
	seen, byApplication := map[place]bool{}, serversByApplication(c)
	for j := range c.Routes {
		if r := &c.Routes[j]; c.Protects(r) && r.Match.Methods == nil && !r.Match.IsConditional() {
			path := r.EndpointPattern()
			for _, server := range withApplication(placesOf(c, j), byApplication) {
				if isRetired[server] {
					seen[place{server, path}] = true
				}
			}
		}
	}
	for _, left := range all {
		if at := (place{left.Server, left.Path}); !seen[at] && len(open) < maxRetired {
			seen[at] = true
			open = append(open, left)
		}
	}
	return open
}

// retiredPaths groups the previous configuration's retirements by route and path.
func (s *comparison) retiredPaths() (all []protection) {
	retired := StillRetired(s.now.Set, s.retired)
	if retired == nil {
		return nil
	}
	byName := s.was.ByName()
	positions := map[Retirement]int{}
	for _, left := range retired {
		key := Retirement{Route: left.Route, Path: left.Path}
		if _, exists := positions[key]; !exists {
			positions[key] = len(all)
			all = append(all, s.protectionOfRetired(left, byName))
		}
		p := &all[positions[key]]
		p.servers = append(p.servers, left.Server)
	}
	return all
}

// protectionOfRetired returns a protection without servers. If the route is gone, one that refuses all requests stands for it.
func (s *comparison) protectionOfRetired(left Retirement, byName map[string]int) protection {
	guard := routeset.Route{Name: left.Route, Status: http.StatusNotFound}
	var movedTo []string
	if i, exists := byName[left.Route]; exists && s.was.Protects(&s.was.Routes[i]) {
		guard, movedTo = s.was.Routes[i], s.was.ServersBehind(i)
		guard.Rewrite = routeset.Rewrite{Host: guard.Rewrite.Host}
	}
	guard.Match.Path = left.Path
	return protection{guard: &guard, isRetired: true, path: left.Path, successor: -1, movedTo: movedTo}
}

// wasReported reports whether the current route j already served a retired path that its guard has given up on all servers.
// That was reported, and the application may no longer have the path.
func (s *comparison) wasReported(j int, p *protection) bool {
	if !routeset.Intersect(s.formerServers(j), p.servers) {
		return false
	}
	former := &s.was.Routes[s.predecessors[j]]
	servedIt := routeset.Encloses(former.EndpointPattern(), p.path) && !p.isReplacedBy(former)
	return servedIt && (p.movedTo == nil || routeset.Intersect(p.movedTo, p.servers))
}

func (s *comparison) describeRetired(p *protection, j int) string {
	places := placesOf(s.now.Set, j)
	server := p.servers[slices.IndexFunc(p.servers, func(s string) bool { return slices.Contains(places, s) })]
	return fmt.Sprintf("the route %s can reach %s on %s, where the route %s used to protect it", s.now.Routes[j].Name, p.path, server, p.guard.Name)
}
