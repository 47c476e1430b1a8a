package lint

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"weir/internal/config"
)

// smallPool is the most permits that a few throttled uploads can fill.
const smallPool = 64

// warnOfThrottledUploads finds the rules whose uploads hold a small pool's permits while they are throttled.
func (c linter) warnOfThrottledUploads(warn warnFunc) {
	byName := c.PoolIndexes()
	for i := range c.Shaping {
		rule := &c.Shaping[i]
		rate := slowestUpload(rule)
		if rate == 0 {
			continue
		}
		if p := c.smallPoolBehind(rule, rate, byName); p != nil {
			warn(fmt.Sprintf("shaping[%d]", i), "a throttled upload holds a permit until it ends, so a few can fill the pool %s "+
				"and keep other clients out: set `buffer_requests: true` on the pool or the route", p.Name)
		}
	}
}

// slowestUpload returns the lowest rate that the rule sets for uploads, or 0 if it sets none.
func slowestUpload(s *config.Shaping) config.Size {
	rates := []config.Size{s.Upload, s.TotalUpload}
	for _, o := range s.Overrides {
		rates = append(rates, *cmp.Or(o.Upload, new(config.Size)))
	}
	rates = slices.DeleteFunc(rates, func(rate config.Size) bool { return rate == 0 })
	if len(rates) == 0 {
		return 0
	}
	return slices.Min(rates)
}

// smallPoolBehind returns a small pool that gets the rule's uploads unbuffered, if one of them can take over a second.
func (c linter) smallPoolBehind(rule *config.Shaping, rate config.Size, byName map[string]int) *config.Pool {
	for i := range c.Routes {
		r := &c.Routes[i]
		isCovered := len(rule.Routes) == 0 || slices.Contains(rule.Routes, r.Name)
		if !isCovered || r.Hold == "request" || onlyReads(r) || !c.allowsBodyOver(r, rate) {
			continue
		}
		for _, index := range r.AnsweringPools(byName) {
			p := &c.Pools[index]
			isSmall := len(p.Endpoints) > 0 && p.Connections.Max*len(p.Endpoints) <= smallPool
			if isSmall && !*cmp.Or(r.BufferRequests, &p.BufferRequests) {
				return p
			}
		}
	}
	return nil
}

func (c linter) allowsBodyOver(r *config.Route, size config.Size) bool {
	return slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		limit := *cmp.Or(r.Body, &l.Limits.Body)
		return limit == 0 || limit > size
	})
}

// onlyReads reports whether the route matches only methods that have no body.
func onlyReads(r *config.Route) bool {
	hasBody := func(method string) bool { return method != http.MethodGet && method != http.MethodHead }
	return len(r.Match.Methods) > 0 && !slices.ContainsFunc(r.Match.Methods, hasBody)
}
