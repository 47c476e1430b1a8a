package config

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// overlap is a route that takes some requests of later routes, and is no exception within them. All are indexes.
type overlap struct {
	exposed []int // These routes lose their access controls.
	hidden  []int // These are other routes, of other files.
}

// overlaps has the routes that take requests of other routes. The keys are their indexes.
type overlaps struct {
	broad map[int]overlap

	// An exception is a narrower route. The value is the route within which it lies, and Lacks is empty if that is harmless.
	exceptions map[int]Neighbor
}

// warnOfOverlaps finds the routes that expose a part of a protected route, or hide a part of another file's route.
func (c *Config) warnOfOverlaps(warn warnFunc) {
	c.source.overlapsOnce.Do(func() { c.source.overlaps = c.findOverlaps() })
	found := c.source.overlaps
	for _, i := range slices.Sorted(maps.Keys(found.exceptions)) {
		if n := found.exceptions[i]; n.Lacks != "" {
			warn(fmt.Sprintf("routes[%d].match", i), "the route %s serves some paths of the route %s in %s without the same %s: "+
				"give both routes the same access controls, or move %[1]s into %[3]s, before %[2]s, if the exception is intended",
				c.Routes[i].Name, c.Routes[n.Route].Name, c.routeFile(n.Route), n.Lacks)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(found.broad)) {
		o := found.broad[i]
		path := fmt.Sprintf("routes[%d].match", i)
		name := c.Routes[i].Name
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
		if file := c.routeFile(i); file != "" {
			name += " in " + file
		}
		names = append(names, name)
	}
	if len(names) == 1 {
		return "the route " + names[0]
	}
	return "the routes " + firstFew(names)
}

// findOverlaps compares each route with the earlier ones that let some of its requests through. Within one file, it compares
// only protected routes.
func (c *Config) findOverlaps() overlaps {
	table := c.routeTable()
	if table == nil || c.source.itemLines == nil && !slices.ContainsFunc(c.Routes, func(r Route) bool { return r.isProtected() }) {
		return overlaps{}
	}
	s := overlapSearch{
		Config:   c,
		overlaps: overlaps{broad: map[int]overlap{}, exceptions: map[int]Neighbor{}},
		starts:   c.fixedStarts(),
		files:    make([]string, len(c.Routes)),
	}
	overlap := table.Overlap()
	unreachable := sync.OnceValue(func() map[int]int { return c.hiddenRoutes(table) })
	var earlier routeIndex
	for j := range c.Routes {
		r := &c.Routes[j]
		s.files[j] = c.routeFile(j)
		if r.isProtected() || s.files[j] != "" {
			for _, i := range earlier.find(r.Match.Path, r.Match.selector()) {
				if !overlap(i, j) {
					continue
				}
				if _, isWhollyHidden := unreachable()[j]; isWhollyHidden { // That has its own warning.
					break
				}
				s.compare(i, j)
			}
		}
		if (r.firstPool() != "" || r.OnlyDecides()) && !r.takesOnlyPreflights() {
			earlier.add(r.Match.Path, r.Match.selector(), j)
		}
	}
	return s.overlaps
}

// overlapSearch is the state of findOverlaps.
type overlapSearch struct {
	*Config
	overlaps
	starts, files []string // They are by route.
}

// compare records how route i affects the later route j, which it overlaps.
func (s *overlapSearch) compare(i, j int) {
	first, later := &s.Routes[i], &s.Routes[j]
	servers := s.ServersByRoute()
	mayShareServers := s.leavesToAProxy(first) || later.onlyRefuses() || intersect(servers[i], servers[j])
	if mayShareServers && s.files[j] != "" {
		s.notePublished(i, j)
		s.notePublished(j, i)
	}
	if len(first.Match.Listeners) > 0 && !slices.ContainsFunc(first.Match.Listeners, later.isServedAt) {
		return
	}
	lacks := ""
	if mayShareServers && !later.admitsAnyone() {
		lacks = lackedGuard(first, later)
	}
	inOtherFiles := s.files[i] != s.files[j]
	isCovered := s.routeTable().Covers(j, i)
	isBelow := strings.EqualFold(later.Match.Path, s.starts[i]+"*") && !first.Match.hasPathOf(&later.Match)
	if isCovered || isBelow || !strings.HasPrefix(s.starts[j], s.starts[i]) {
		takesTheRest := isCovered && later.Match.When == "" && later.Match.Listeners == nil
		if lacks != "" && later.isProtected() && inOtherFiles {
			s.noteException(i, j, lacks)
		} else if mayShareServers && takesTheRest && !later.onlyRefuses() {
			s.noteException(i, j, "")
		}
		return
	}
	isOwnSite := len(first.Match.Hosts) > 0 && len(later.Match.Hosts) == 0
	o := s.broad[i]
	switch {
	case lacks != "" && (inOtherFiles || later.isProtected()):
		o.exposed = append(o.exposed, j)
	case inOtherFiles && !isOwnSite:
		o.hidden = append(o.hidden, j)
	default:
		return
	}
	s.broad[i] = o
}

// notePublished records an open route i that serves paths of the internal route j on other listeners. Their order doesn't matter.
func (s *overlapSearch) notePublished(i, j int) {
	open, tied := &s.Routes[i], &s.Routes[j]
	isInternalPath := tied.Match.Listeners != nil && s.starts[j] != "/" && !tied.onlyRefuses()
	if isInternalPath && open.admitsAnyone() && s.routeTable().Covers(j, i) && s.isMoreExposed(open, tied) {
		s.noteException(i, j, "listeners")
	}
}

// noteException records that route i is an exception to route j. Only the first such route counts, because an exception can be
// in only one file. It is deliberate if it is in that route's file.
func (s *overlapSearch) noteException(i, j int, lacks string) {
	if s.files[i] == s.files[j] {
		lacks = ""
	}
	if _, isKnown := s.exceptions[i]; !isKnown && s.files[i] != "" {
		s.exceptions[i] = Neighbor{Route: j, Lacks: lacks}
	}
}

// isProtected reports whether r admits some clients and keeps others out. A route that only refuses is meant to have exceptions.
func (r *Route) isProtected() bool { return r.IsGuarded() && !r.onlyRefuses() }

// takesOnlyPreflights reports whether r is for CORS preflights, which carry no credential.
func (r *Route) takesOnlyPreflights() bool {
	return slices.Equal(r.Match.Methods, []string{http.MethodOptions})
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
