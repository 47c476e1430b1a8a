package config

import (
	"fmt"
	"net/http"
	"slices"
)

// maxOverlapTrials bounds the pairs of routes that are compared.
const maxOverlapTrials = 1_000_000

// overlap is a route that takes some requests of a later file's route, and is no exception within it. Both are indexes.
type overlap struct{ broad, hidden int }

// warnOfOverlaps finds the routes that hide a part of another file's route. A team can't see that in its own file.
func (c *Config) warnOfOverlaps(warn warnFunc) {
	c.source.overlapsOnce.Do(func() { c.source.overlaps = c.findOverlaps() })
	for _, o := range c.source.overlaps {
		file, _ := c.source.fileOf("routes", o.hidden)
		warn(fmt.Sprintf("routes[%d].match", o.broad), "the route %s matches some requests meant for the route %s in "+
			"%s, bypassing the second route's access controls and limits: narrow one of the routes, or move %[1]s to a file that is "+
			"included later", c.Routes[o.broad].Name, c.Routes[o.hidden].Name, file)
	}
}

// findOverlaps returns at most one overlap for each broad route.
func (c *Config) findOverlaps() (all []overlap) {
	if len(c.source.spans) == 0 {
		return nil
	}
	pairs := c.broaderRoutesOfEarlierFiles()
	if pairs == nil {
		return nil
	}
	table := c.routeTable()
	if table == nil {
		return nil
	}
	overlaps, servers, unreachable := table.Overlap(), c.ServersByRoute(), c.hiddenRoutes(table)
	reported := map[int]bool{}
	for _, o := range pairs {
		_, isWhollyHidden := unreachable[o.hidden] // That has its own warning.
		if isWhollyHidden || reported[o.broad] || !overlaps(o.broad, o.hidden) || table.Covers(o.hidden, o.broad) {
			continue
		}
		broad, hidden := &c.Routes[o.broad], &c.Routes[o.hidden]
		sharesListener := len(broad.Match.Listeners) == 0 || slices.ContainsFunc(broad.Match.Listeners, hidden.isServedAt)
		opens := lackedGuard(broad, hidden) != "" && (hidden.onlyRefuses() || intersect(servers[o.broad], servers[o.hidden]))
		isOwnSite := len(broad.Match.Hosts) > 0 && len(hidden.Match.Hosts) == 0
		isCatchAll := (broad.Match.Path == "" || broad.Match.Path == "/*") && !isOwnSite
		if sharesListener && (opens || isCatchAll) {
			all = append(all, o)
			reported[o.broad] = true
		}
	}
	return all
}

// broaderRoutesOfEarlierFiles pairs each route with the proxying routes of earlier files whose paths begin as its own do.
func (c *Config) broaderRoutesOfEarlierFiles() (pairs []overlap) {
	byStart := map[string][]int{}
	files := make([]string, len(c.Routes))
	for i := 0; i < len(c.Routes) && len(pairs) < maxOverlapTrials; i++ {
		r := &c.Routes[i]
		files[i], _ = c.source.fileOf("routes", i)
		start := fixedStart(r.Match.Path)
		for end := range len(start) + 1 {
			for _, j := range byStart[start[:end]] {
				if files[j] != files[i] {
					pairs = append(pairs, overlap{broad: j, hidden: i})
				}
			}
		}
		onlyPreflights := slices.Equal(r.Match.Methods, []string{http.MethodOptions})
		if (r.Pool != "" || len(r.Split) > 0) && !onlyPreflights {
			byStart[start] = append(byStart[start], i)
		}
	}
	return pairs
}
