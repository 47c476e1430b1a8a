package config

import (
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"

	"weir/internal/net/socket"
)

// DrainWarnings returns a warning for each stored drain that has no effect, although its server may still be in use.
// The drain of a server that has left the configuration needs none.
func (c *Config) DrainWarnings() (all Faults) {
	if len(c.Drains) == 0 {
		return nil
	}
	pools := c.poolIndexes()
	for _, pool := range slices.Sorted(maps.Keys(c.Drains)) {
		i, exists := pools[pool]
		for _, address := range slices.Sorted(maps.Keys(c.Drains[pool])) {
			if !c.Drains[pool][address] || exists && c.Pools[i].mayHaveEndpoint(address) {
				continue
			}
			if !slices.ContainsFunc(c.Pools, func(p Pool) bool { return p.mayHaveEndpoint(address) }) {
				continue
			}
			missing := "pool"
			if exists {
				missing = "endpoint"
			}
			all = append(all, Fault{Message: fmt.Sprintf("the drain of %s in the pool %s has no effect, because that %s no longer exists: "+
				"if the server is still in use, drain it under its new name; use POST /api/v1/pools/%s/endpoints/%s/ready to remove the old drain",
				address, pool, missing, url.PathEscape(pool), url.PathEscape(address))})
		}
	}
	return all
}

// mayHaveEndpoint reports whether p lists an address, or may get it from discovery or by resolving a host name.
func (p *Pool) mayHaveEndpoint(address string) bool {
	isIP := func(address string) bool {
		_, err := netip.ParseAddrPort(address)
		return err == nil
	}
	mayBe := func(e Endpoint) bool {
		_, isSocket := socket.UnixPath(e.Address)
		return e.Address == address || isIP(address) && !isIP(e.Address) && !isSocket
	}
	return p.Discovery != nil || len(p.Endpoints) == 0 || slices.ContainsFunc(p.Endpoints, mayBe)
}
