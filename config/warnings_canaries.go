package config

import (
	"fmt"
	"slices"
	"sync"
)

// warnOfCanaries finds the routes by which a client can avoid the guards or limits of a later route for the same paths.
// A route to the same pool that asks for a particular value is taken for an exception, such as one with a secret header.
func (c *Config) warnOfCanaries(warn warnFunc) {
	c.source.canariesOnce.Do(func() { c.source.canaries = c.findWeakCanaries() })
	for _, d := range c.source.canaries {
		warn(fmt.Sprintf("routes[%d]", d.open), "a client can choose the route %s instead of %s, which skips the %s of %[2]s: "+
			"give both routes the same access controls, policies, plans and prices", c.Routes[d.open].Name, c.Routes[d.Route].Name, d.Lacks)
	}
}

func (c *Config) findWeakCanaries() (all []detour) {
	paths := sync.OnceValue(c.EndpointPaths)
	asksForAValue := func(f FieldMatch) bool { return f.Value != "" || f.Regex != "" }
	for i, j := range c.canaries {
		canary, usual := &c.Routes[i], &c.Routes[j]
		fields := slices.Concat(canary.Match.Headers, canary.Match.Query)
		isException := canary.Pool == usual.firstPool() && slices.ContainsFunc(fields, asksForAValue)
		isChosenByClients := len(fields) > 0 && canary.Match.When == "" && canary.Allow == nil
		isTwin := canary.Match.hasPathOf(&usual.Match) && c.routeTable().Covers(j, i)
		if isException || !isChosenByClients || !isTwin {
			continue
		}
		compared := *usual
		if usual.admitsAnyone() {
			compared.Auth = nil
		}
		if lacks := paths().lacks(canary, &compared); lacks != "" {
			all = append(all, detour{open: i, Neighbor: Neighbor{Route: j, Lacks: lacks}})
		}
	}
	return all
}
