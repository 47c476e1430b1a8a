package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"weir/internal/socket"
)

// A route's guards extend to other spellings of its paths only where those would reach the same pool. This file finds where
// they reach the same servers through another pool.

// bypass is a guarded route, and a later one that may take its other spellings to the same servers. All fields are indexes.
type bypass struct {
	guarded, guardedPool int
	open, openPool       int
}

func (c *Config) warnOfBypasses(warn warnFunc) {
	c.source.bypassesOnce.Do(func() { c.source.bypasses = c.findBypasses() })
	for _, b := range c.source.bypasses {
		guarded := c.Routes[b.guarded].Name
		warn(fmt.Sprintf("routes[%d].match", b.guarded), "a path that differs from the route %s by letter case, a trailing "+
			"slash or ;parameters can bypass that route's access controls through the route %s, because the pools %s and %s share "+
			"servers; use one pool for both routes, or set `exact_spelling: true` in the `match` section of %s if your application "+
			"treats these variants as different paths",
			guarded, c.Routes[b.open].Name, c.Pools[b.guardedPool].Name, c.Pools[b.openPool].Name, guarded)
	}
}

// findBypasses returns at most one bypass for each guarded route.
func (c *Config) findBypasses() (all []bypass) {
	shared := c.sharedServers()
	if len(shared) == 0 {
		return nil
	}
	byName := c.poolIndexes()
	table := c.routeTable()
	if table == nil {
		return nil
	}
	overlap, unreachable := table.SpellingOverlap(), table.Unreachable()

	var later routeIndex
	pools := make([][]int, len(c.Routes))
	for i := range slices.Backward(c.Routes) {
		r := &c.Routes[i]
		pools[i] = slices.DeleteFunc(r.answeringPools(byName), func(p int) bool { return shared[p] == nil })
		if _, hidden := unreachable[i]; hidden || len(pools[i]) == 0 {
			continue
		}
		var rivals []int
		if r.IsGuarded() && !r.Match.ExactSpelling {
			rivals = later.findMatch(&r.Match)
		}
		for _, j := range rivals {
			if !overlap(i, j) || c.Routes[j].hasGuardsOf(r) || intersect(r.answeringPools(byName), c.Routes[j].answeringPools(byName)) {
				continue
			}
			if own, other, ok := shared.pair(pools[i], pools[j]); ok {
				all = append(all, bypass{guarded: i, guardedPool: own, open: j, openPool: other})
				break
			}
		}
		later.addMatch(&r.Match, i)
	}
	return all
}

// hasGuardsOf reports whether r has each guard that other has.
func (r *Route) hasGuardsOf(other *Route) bool {
	return (other.Auth == nil || reflect.DeepEqual(r.Auth, other.Auth)) &&
		r.keepsListenersOf(other) &&
		(other.Allow == nil || reflect.DeepEqual(r.Allow, other.Allow)) &&
		(other.Deny == nil || reflect.DeepEqual(r.Deny, other.Deny))
}

// serversByPool holds, by a pool's index, those of its servers that another pool has too.
type serversByPool map[int][]string

func (c *Config) sharedServers() serversByPool {
	users := map[string][]int{}
	for i := range c.Pools {
		for _, server := range c.Pools[i].servers() {
			users[server] = append(users[server], i)
		}
	}
	shared := serversByPool{}
	for server, pools := range users {
		if pools = slices.Compact(pools); len(pools) > 1 {
			for _, i := range pools {
				shared[i] = append(shared[i], server)
			}
		}
	}
	return shared
}

// pair returns a pool of each list, such that the two have a common server.
func (s serversByPool) pair(as, bs []int) (a, b int, ok bool) {
	for _, a := range as {
		for _, b := range bs {
			if intersect(s[a], s[b]) {
				return a, b, true
			}
		}
	}
	return 0, 0, false
}

// servers returns the pool's endpoint addresses, or its discovery source, as texts to compare.
func (p *Pool) servers() (all []string) {
	for _, e := range p.Endpoints {
		address := strings.ToLower(e.Address)
		if port, ok := strings.CutPrefix(address, "localhost:"); ok {
			address = "127.0.0.1:" + port
		}
		if path, ok := socket.UnixPath(e.Address); ok {
			if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil { // For example, /var/run leads to /run.
				address = "unix:" + filepath.Join(dir, filepath.Base(path))
			}
		}
		all = append(all, address)
	}
	if p.Discovery == nil {
		return all
	}
	if k := p.Discovery.Kubernetes; k != nil {
		all = append(all, strings.Join([]string{"kubernetes", k.APIServer, k.Namespace, k.Service, k.Port}, " "))
	}
	if srv := p.Discovery.SRV; srv != nil {
		all = append(all, "srv "+strings.ToLower(strings.TrimSuffix(srv.Name, ".")))
	}
	return all
}

func intersect[T comparable](a, b []T) bool {
	return slices.ContainsFunc(a, func(item T) bool { return slices.Contains(b, item) })
}
