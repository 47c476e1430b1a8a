package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file finds plans and internal routes that affect more routes than their authors may expect.

// warnOfPlansAcrossFiles finds a team's plans that include other files' routes only by default.
// A plan in the main file, or in a file without routes, is meant for all.
func (c *Config) warnOfPlansAcrossFiles(warn warnFunc) {
	if c.source.itemLines == nil || len(c.Plans) == 0 {
		return
	}
	type example struct{ file, route string }
	var examples []example // Each file has at most one.
	hasRoutes := map[string]bool{}
	for i := range c.Routes {
		file, _ := c.source.fileOf("routes", i)
		hasRoutes[file] = true
		isFirst := len(examples) == 0 || examples[len(examples)-1].file != file
		if r := &c.Routes[i]; isFirst && r.Auth != nil && !r.Usage {
			examples = append(examples, example{file, r.Name})
		}
	}
	for i := range c.Plans {
		own, _ := c.source.fileOf("plans", i)
		if len(c.Plans[i].Routes) > 0 || own == c.source.name || !hasRoutes[own] {
			continue
		}
		if j := slices.IndexFunc(examples, func(e example) bool { return e.file != own }); j >= 0 {
			warn(fmt.Sprintf("plans[%d]", i), "the plan %s lists no routes, so it also includes routes from other "+
				"files, such as %s in %s: list the plan's routes, or move the plan to the main file if that is intended", c.Plans[i].Name, examples[j].route, examples[j].file)
		}
	}
}

// warnOfPathsClosedAtOtherHosts finds the internal routes that name hosts, and whose paths another host loses.
// The gateway closes those paths for every host, because many endpoints ignore the Host header.
func (c *Config) warnOfPathsClosedAtOtherHosts(warn warnFunc) {
	isTied := func(r Route) bool { return len(r.Match.Listeners) > 0 && len(r.Match.Hosts) > 0 && r.Match.HasPath() }
	if !slices.ContainsFunc(c.Routes, isTied) {
		return
	}
	var all routeIndex
	for i := range c.Routes {
		all.add(c.Routes[i].Match.Path, selector{}, i)
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		if !isTied(*r) {
			continue
		}
		if other := c.routeLosingPaths(i, all.find(r.Match.Path, selector{})); other != nil {
			warn(fmt.Sprintf("routes[%d].match.hosts", i), "the route %s is restricted to specific listeners, so on "+
				"other listeners %s also returns 404 for the hosts of the route %s, which uses the same servers: add a "+
				"route before %[3]s that serves or rejects that path",
				r.Name, r.Match.Path, other.Name)
		}
	}
}

// routeLosingPaths returns a broader candidate that would send the paths of route i to the same servers for other hosts, or nil.
func (c *Config) routeLosingPaths(i int, candidates []int) *Route {
	tied := &c.Routes[i]
	servers := c.ServersByRoute()
	settled := map[string]bool{} // These hosts have a route for exactly this path.
	isUnsettled := func(host string) bool { return !settled[host] && !slices.Contains(tied.Match.Hosts, host) }
	for _, j := range candidates {
		r := &c.Routes[j]
		if slices.Equal(r.Match.Listeners, tied.Match.Listeners) {
			for _, host := range r.Match.Hosts { // Another site may have the same internal path.
				settled[host] = settled[host] || r.Match.Path == tied.Match.Path
			}
			continue
		}
		isBroad := r.Match.Path == "" || strings.HasSuffix(r.Match.Path, "/*")
		isSame := r.Match.Path == tied.Match.Path
		isRival := isBroad && intersect(servers[i], servers[j]) && mayInclude(cmp.Or(r.Match.Path, "/*"), tied.Match.Path)
		switch {
		case !isSame && !isRival, !c.isMoreExposed(r, tied):
		case isSame && len(r.Match.Hosts) == 0:
			return nil
		case isSame:
			for _, host := range r.Match.Hosts {
				settled[host] = true
			}
		case len(r.Match.Hosts) == 0 || slices.ContainsFunc(r.Match.Hosts, isUnsettled):
			return r
		}
	}
	return nil
}
