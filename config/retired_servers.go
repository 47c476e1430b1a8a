package config

import "slices"

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.

// maxRetired is how many of the pools and servers that a route has left are remembered.
const maxRetired = 32

// retirement is a pool or server that a protected route has left.
type retirement struct {
	Server string `json:"server"` // This is a text of [Config.ServersByRoute].
	Path   string `json:"path"`   // The route protected this pattern there, as endpoints get it.
}

// RecordRetiredServers records the pools and servers that c's protected routes have left, in previous or before it.
// [Config.OpenedSince] then reports a later route that reaches their paths there. Call it before c is in use.
// Neither Config may have stored changes.
func (c *Config) RecordRetiredServers(previous *Config) {
	if !c.isComposed() || !previous.isComposed() {
		return
	}
	retired := map[string][]retirement{}
	for j, left := range c.retirementsSince(previous, previous.predecessors()) {
		retired[c.Routes[j].Name] = left
	}
	c.source.retired = retired
}

// retirementsSince returns what each of c's protected routes has left, the latest first. The keys are indexes of routes.
func (c *Config) retirementsSince(previous *Config, predecessorOf func(*Route) (int, bool)) map[int][]retirement {
	was, now := previous.serversByApplication(), c.serversByApplication()
	all := map[int][]retirement{}
	for j := range c.Routes {
		r := &c.Routes[j]
		if !c.closesItsPaths(r) {
			continue
		}
		at, existed := predecessorOf(r)
		if !existed {
			continue
		}
		former := &previous.Routes[at]
		inUse := withApplication(c.serversBehind(j), now)
		add := func(left retirement) {
			if len(all[j]) < maxRetired && !slices.Contains(inUse, left.Server) && !slices.Contains(all[j], left) {
				all[j] = append(all[j], left)
			}
		}
		if path := former.endpointPattern(); previous.closesItsPaths(former) {
			for _, server := range withApplication(previous.serversBehind(at), was) {
				add(retirement{Server: server, Path: path})
			}
		}
		for _, left := range previous.source.retired[former.Name] {
			add(left)
		}
	}
	return all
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
