package config

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// maxOverlapTrials bounds the pairs of routes that are compared.
const maxOverlapTrials = 1_000_000

// overlap is a route that takes some requests of later routes, and is no exception within them. All are indexes.
type overlap struct {
	broad   int
	exposed []int // These routes lose their access controls.
	hidden  []int // These are other routes, of other files.
}

// warnOfOverlaps finds the routes that expose a part of a protected route, or hide a part of another file's route.
func (c *Config) warnOfOverlaps(warn warnFunc) {
	c.source.overlapsOnce.Do(func() { c.source.overlaps = c.findOverlaps() })
	for _, o := range c.source.overlaps {
		path := fmt.Sprintf("routes[%d].match", o.broad)
		name := c.Routes[o.broad].Name
		if len(o.exposed) > 0 {
			warn(path, "the route %s matches some requests meant for %s, and lacks the same access controls: narrow %[1]s, "+
				"or move it later, because the first matching route wins", name, c.listRoutes(o.exposed))
		} else {
			warn(path, "the route %s matches some requests meant for %s: narrow %[1]s, or move it to a file that is included later",
				name, c.listRoutes(o.hidden))
		}
	}
}

// listRoutes names the first of some routes, with their files.
func (c *Config) listRoutes(routes []int) string {
	var names []string
	for _, i := range routes {
		name := c.Routes[i].Name
		if file, _ := c.source.fileOf("routes", i); file != "" {
			name += " in " + file
		}
		names = append(names, name)
	}
	if len(names) == 1 {
		return "the route " + names[0]
	}
	return "the routes " + firstFew(names)
}

// findOverlaps returns one overlap for each broad route, in order.
func (c *Config) findOverlaps() (all []overlap) {
	pairs := c.broaderEarlierRoutes()
	if pairs == nil {
		return nil
	}
	table := c.routeTable()
	if table == nil {
		return nil
	}
	overlaps, servers, unreachable := table.Overlap(), c.ServersByRoute(), c.hiddenRoutes(table)
	found := map[int]overlap{}
	for _, p := range pairs {
		_, isWhollyHidden := unreachable[p.later] // That has its own warning.
		if isWhollyHidden || !overlaps(p.earlier, p.later) || table.Covers(p.later, p.earlier) {
			continue
		}
		broad, later := &c.Routes[p.earlier], &c.Routes[p.later]
		sharesListener := len(broad.Match.Listeners) == 0 || slices.ContainsFunc(broad.Match.Listeners, later.isServedAt)
		isBelow := strings.EqualFold(later.Match.Path, fixedStart(broad.Match.Path)+"*") && !broad.Match.hasPathOf(&later.Match)
		if !sharesListener || isBelow {
			continue
		}
		mayShareServers := c.leavesToAProxy(broad) || later.onlyRefuses() || intersect(servers[p.earlier], servers[p.later])
		isOwnSite := len(broad.Match.Hosts) > 0 && len(later.Match.Hosts) == 0
		o := found[p.earlier]
		o.broad = p.earlier
		switch {
		case mayShareServers && !later.admitsAnyone() && lackedGuard(broad, later) != "":
			o.exposed = append(o.exposed, p.later)
		case p.inOtherFiles && !isOwnSite:
			o.hidden = append(o.hidden, p.later)
		default:
			continue
		}
		found[p.earlier] = o
	}
	for _, i := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[i])
	}
	return all
}

// routePair has the indexes of two routes.
type routePair struct {
	earlier, later int
	inOtherFiles   bool
}

// broaderEarlierRoutes pairs each route with the earlier ones that let requests through, and whose paths begin as its own do.
// Within one file, only protected routes are paired.
func (c *Config) broaderEarlierRoutes() (pairs []routePair) {
	earlier := routeIndex{}
	files := make([]string, len(c.Routes))
	for i, trials := 0, 0; i < len(c.Routes) && trials < maxOverlapTrials; i++ {
		r := &c.Routes[i]
		files[i], _ = c.source.fileOf("routes", i)
		start := fixedStart(r.Match.Path)
		isProtected := r.isGuarded() && !r.onlyRefuses() // A route that refuses is meant to have exceptions.
		for end := 0; end <= len(start) && (isProtected || files[i] != ""); end++ {
			for _, j := range earlier.mayMatchHostsOf(r, start[:end]) {
				trials++
				if inOtherFiles := files[j] != files[i]; inOtherFiles || isProtected {
					pairs = append(pairs, routePair{j, i, inOtherFiles})
				}
			}
		}
		onlyPreflights := slices.Equal(r.Match.Methods, []string{http.MethodOptions})
		if (r.Pool != "" || len(r.Split) > 0 || r.OnlyDecides()) && !onlyPreflights {
			earlier.add(r, start, i)
		}
	}
	return pairs
}

// routeIndex holds the indexes of routes by the start of their path, and by their host if they have exactly one.
type routeIndex map[routePlace][]int

type routePlace struct{ start, host string }

// everyHost is the host under which a routeIndex has all routes. Under "", it has those without a single literal host.
const everyHost = "*"

func (x routeIndex) add(r *Route, start string, i int) {
	for _, host := range []string{everyHost, r.onlyHost()} {
		x[routePlace{start, host}] = append(x[routePlace{start, host}], i)
	}
}

// mayMatchHostsOf returns the routes with a given start, except those that certainly serve another host than r.
func (x routeIndex) mayMatchHostsOf(r *Route, start string) []int {
	if host := r.onlyHost(); host != "" {
		return slices.Concat(x[routePlace{start, ""}], x[routePlace{start, host}])
	}
	return x[routePlace{start, everyHost}]
}

// onlyHost returns the route's host if it has exactly one, without a wildcard. Otherwise it returns "".
func (r *Route) onlyHost() string {
	if len(r.Match.Hosts) != 1 || strings.Contains(r.Match.Hosts[0], "*") {
		return ""
	}
	return strings.ToLower(r.Match.Hosts[0])
}

// admitsAnyone reports whether a client gets in from any address, and without a credential.
func (r *Route) admitsAnyone() bool {
	hasRanges := r.Allow != nil || r.Deny != nil
	return (r.Auth == nil || r.Auth.Optional) && !hasRanges && !r.onlyRefuses()
}

// leavesToAProxy reports whether another proxy chooses the servers for the requests that r lets through.
// Beside a listener that proxies, only a route without a pool is assumed to be meant for forward auth.
func (c *Config) leavesToAProxy(r *Route) bool {
	letsThrough := r.Redirect == nil && !r.onlyRefuses()
	return r.OnlyDecides() || letsThrough && c.hasForwardAuth() && !c.decides("")
}
