package config

import (
	"cmp"
	"slices"
	"strings"
)

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.

// maxRetired is how many retirements are remembered.
const maxRetired = 10_000

// retirement is a pool or server on which a route no longer protects its path.
type retirement struct {
	Server string `json:"server"` // This is a pool, an address or a host, as in [Config.placesOf].
	Path   string `json:"path"`   // This is the pattern as endpoints get it.
	Route  string `json:"route"`
}

// RecordRetiredServers adds to c's list of the pools and servers that protected routes have left, in previous or before it.
// [Config.OpenedSince] then reports a later route that reaches their paths there. It must not run during a comparison of c.
// Neither Config may have stored changes.
func (c *Config) RecordRetiredServers(previous *Config) {
	if previous.isComposed() {
		c.addRetired(slices.Concat(c.retirementsSince(previous), c.withNewServers(previous.source.retired)))
	}
}

// RestoreRetiredServers is [Config.RecordRetiredServers] for a copy from [Config.SaveFiles] that matches c's files or cannot
// be loaded. It ignores a copy that is damaged or belongs to another main file.
func (c *Config) RestoreRetiredServers(data []byte) {
	if saved, err := decodeSaved(data, c.Inputs()); err == nil && saved.Main == c.Inputs().main {
		c.addRetired(c.withNewServers(saved.Retired))
	}
}

func (c *Config) addRetired(older []retirement) {
	c.source.retired = c.stillRetired(slices.Concat(c.source.retired, older))
}

// retirementsSince returns the paths and servers that the protected routes of previous have left.
func (c *Config) retirementsSince(previous *Config) (all []retirement) {
	was := previous.serversByApplication()
	now := c.serversByApplication()
	paths := newProbePaths()
	inUse := map[int][]string{} // The keys are previous routes.
	for j, i := range c.predecessorsIn(previous) {
		if i >= 0 && !c.dropsPathsOf(j, &previous.Routes[i]) {
			inUse[i] = append(inUse[i], withApplication(c.serversBehind(j), now)...)
		}
	}
	for i := range previous.Routes {
		r := &previous.Routes[i]
		if !previous.protects(r) {
			continue
		}
		left := without(withApplication(previous.serversBehind(i), was), inUse[i])
		if left != nil && inUse[i] == nil && c.hasPageFor(r, paths) { // The site may come back on other servers.
			left = slices.Concat(left, hostPlaces(r))
		}
		for _, server := range left {
			for _, path := range paths.endpointPatterns(r) {
				all = append(all, retirement{Server: server, Path: path, Route: r.Name})
			}
		}
	}
	return all
}

// hasPageFor reports whether a placeholder page or a redirect now answers the requests of a previous route.
func (c *Config) hasPageFor(was *Route, paths *probePaths) bool {
	if c.routeTable() == nil || was.Match.Hosts == nil && was.endpointPattern() == "/*" {
		return false
	}
	i := c.routeTable().Match(sampleRequest{match: &was.Match, path: cmp.Or(paths.ownPaths(was)...)})
	return i >= 0 && c.Routes[i].isPlaceholder()
}

// judgedPlace stands for the routes with judge: new_path. A route that only refuses closes its path to them on any server.
const judgedPlace = "judged rewrites"

// placesOf returns the servers of route i, followed by other texts under which a protection may know it.
func (c *Config) placesOf(i int) []string {
	r, servers := &c.Routes[i], c.ServersByRoute()[i]
	if len(servers) == 0 {
		return nil
	}
	places := slices.Concat(servers, hostPlaces(r))
	if r.Rewrite.Judge == "new_path" {
		places = append(places, judgedPlace)
	}
	return places
}

func hostPlaces(r *Route) (all []string) {
	if r.Match.Hosts == nil {
		return []string{"any host"}
	}
	for _, host := range r.Match.Hosts {
		all = append(all, "the host "+strings.ToLower(host))
	}
	return all
}

// dropsPathsOf reports whether route j is protected, but lacks some paths that the endpoints of its predecessor got. Narrowing a
// route that protected a whole application doesn't count, because that history would cause a warning about every later route.
func (c *Config) dropsPathsOf(j int, predecessor *Route) bool {
	if !c.protects(&c.Routes[j]) {
		return false
	}
	path := predecessor.endpointPattern()
	return path != "/*" && !encloses(c.Routes[j].endpointPattern(), path)
}

// withNewServers extends the retirements from pools to the servers that those pools have in c, which keeps them if a pool is renamed.
func (c *Config) withNewServers(retired []retirement) (all []retirement) {
	byName := c.poolIndexes()
	for _, left := range retired {
		all = append(all, left)
		name, isPool := strings.CutPrefix(left.Server, poolText(""))
		if i, exists := byName[name]; isPool && exists {
			for _, left.Server = range c.Pools[i].servers() {
				all = append(all, left)
			}
		}
	}
	return all
}

// without returns the items that others lacks.
func without(items, others []string) []string {
	if slices.Equal(items, others) {
		return nil
	}
	isOthers := make(map[string]bool, len(others))
	for _, item := range others {
		isOthers[item] = true
	}
	return slices.DeleteFunc(slices.Clone(items), func(item string) bool { return isOthers[item] })
}

// stillRetired drops duplicates and the paths that c protects again, and keeps at most maxRetired.
func (c *Config) stillRetired(all []retirement) (open []retirement) {
	if len(all) == 0 {
		return nil
	}
	type place struct{ server, path string }
	isRetired := map[string]bool{}
	for _, left := range all {
		isRetired[left.Server] = true
	}
	seen, byApplication := map[place]bool{}, c.serversByApplication()
	for j := range c.Routes {
		if r := &c.Routes[j]; c.protects(r) && r.Match.Methods == nil && !r.Match.isConditional() {
			path := r.endpointPattern()
			for _, server := range withApplication(c.placesOf(j), byApplication) {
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

// serversByApplication returns the names and servers of the pools that share an application, as in a canary. Its keys and values
// are texts of [Config.ServersByRoute].
func (c *Config) serversByApplication() map[string][]string {
	all := map[string][]string{}
	for i := range c.Pools {
		p := &c.Pools[i]
		if leader := c.Applications()[p.Name]; leader != "" {
			all[poolText(leader)] = slices.Concat(all[poolText(leader)], []string{poolText(p.Name)}, p.servers())
		}
	}
	return all
}

// withApplication returns a route's servers, followed by the others that run its application.
func withApplication(servers []string, byApplication map[string][]string) []string {
	if len(servers) == 0 {
		return nil
	}
	return slices.Concat(servers, byApplication[servers[0]])
}
