package config

import "slices"

// A pool often keeps running an application after its routes have moved on, so that they can be rolled back. No route protects
// the application's paths there any longer, and only the history of the configuration shows that they need it.

// Follow records the pools that c's protected routes have left, in previous or before it. [Config.OpenedSince] then reports a
// later route that reaches their paths there. Call it before c is in use. Neither Config may have stored changes.
func (c *Config) Follow(previous *Config) {
	if !c.isComposed() || !previous.isComposed() {
		return
	}
	byPool := c.serversOfPools()
	predecessorOf, retiredServers := previous.predecessors(), previous.retiredServers()
	byApplication := map[string][]string{} // A route protects its path on a canary's servers too.
	for _, servers := range previous.serversOfPools() {
		byApplication[servers[0]] = append(byApplication[servers[0]], servers...)
	}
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
		was, now := previous.serversBehind(at), c.serversBehind(j)
		if len(was) > 0 {
			was = slices.Concat(was, byApplication[was[0]])
		}
		isInUse := func(server string) bool { return slices.Contains(now, server) }
		left := slices.DeleteFunc(slices.Concat(was, retiredServers[at]), isInUse)
		if len(left) == 0 {
			continue
		}
		for i, servers := range byPool {
			if intersect(servers, left) && !intersect(servers, now) {
				retired[r.Name] = append(retired[r.Name], c.Pools[i].Name)
			}
		}
	}
	c.source.retiredPools = retired
}

// retiredServers returns the servers of the pools that [Config.Follow] has recorded. The keys are indexes of routes.
func (c *Config) retiredServers() map[int][]string {
	if len(c.source.retiredPools) == 0 {
		return nil
	}
	byName, byPool := c.poolIndexes(), c.serversOfPools()
	servers := map[int][]string{}
	for i := range c.Routes {
		for _, name := range c.source.retiredPools[c.Routes[i].Name] {
			if pool, exists := byName[name]; exists {
				servers[i] = append(servers[i], byPool[pool]...)
			}
		}
	}
	return servers
}
