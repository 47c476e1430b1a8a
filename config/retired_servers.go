package config

import "slices"

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.

// maxRetired is how many of the pools and servers that a route has left are remembered.
const maxRetired = 32

// RecordRetiredServers records the pools and servers that c's protected routes have left, in previous or before it.
// [Config.OpenedSince] then reports a later route that reaches their paths there. Call it before c is in use.
// Neither Config may have stored changes.
func (c *Config) RecordRetiredServers(previous *Config) {
	if !c.isComposed() || !previous.isComposed() {
		return
	}
	predecessorOf := previous.predecessors()
	was, now := previous.serversByApplication(), c.serversByApplication()
	retired := map[string][]string{}
	for j := range c.Routes {
		r := &c.Routes[j]
		if !c.closesItsPaths(r) {
			continue
		}
		at, existed := predecessorOf(r)
		if !existed {
			continue
		}
		inUse := withApplication(c.serversBehind(j), now)
		var left []string
		for _, server := range slices.Concat(withApplication(previous.serversBehind(at), was), previous.retiredBy(at)) {
			if len(left) < maxRetired && !slices.Contains(inUse, server) && !slices.Contains(left, server) {
				left = append(left, server)
			}
		}
		if left != nil {
			retired[r.Name] = left
		}
	}
	c.source.retired = retired
}

// retiredBy returns what [Config.RecordRetiredServers] has recorded for route i, the latest first.
func (c *Config) retiredBy(i int) []string { return c.source.retired[c.Routes[i].Name] }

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
