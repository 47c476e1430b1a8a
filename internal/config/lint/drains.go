package lint

import (
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"

	"weir/internal/config"
	"weir/internal/net/socket"
)

// DrainWarnings returns a warning for each stored drain that has no effect, although its server may still be in use.
// The drain of a server that has left the configuration needs none.
func DrainWarnings(conf *config.Config) (all config.Faults) {
	c := linter{conf}
	if len(c.Drains) == 0 {
		return nil
	}
	pools := c.PoolIndexes()
	for _, pool := range slices.Sorted(maps.Keys(c.Drains)) {
		i, exists := pools[pool]
		for _, address := range slices.Sorted(maps.Keys(c.Drains[pool])) {
			if !c.Drains[pool][address] || exists && mayHaveEndpoint(&c.Pools[i], address) {
				continue
			}
			if !slices.ContainsFunc(c.Pools, func(p config.Pool) bool { return mayHaveEndpoint(&p, address) }) {
				continue
			}
			missing := "pool"
			if exists {
				missing = "endpoint"
			}
			all = append(all, config.Fault{Message: fmt.Sprintf("the drain of %s in the pool %s has no effect, because that %s no longer exists: "+
				"if the server is still in use, drain it under its new name; use POST /api/v1/pools/%s/endpoints/%s/ready to remove the old drain",
				address, pool, missing, url.PathEscape(pool), url.PathEscape(address))})
		}
	}
	return all
}

// mayHaveEndpoint reports whether p lists an address, or may get it from discovery or by resolving a host name.
func mayHaveEndpoint(p *config.Pool, address string) bool {
	isIP := func(address string) bool {
		_, err := netip.ParseAddrPort(address)
		return err == nil
	}
	mayBe := func(e config.Endpoint) bool {
		_, isSocket := socket.UnixPath(e.Address)
		return e.Address == address || isIP(address) && !isIP(e.Address) && !isSocket
	}
	return p.Discovery != nil || len(p.Endpoints) == 0 || slices.ContainsFunc(p.Endpoints, mayBe)
}
