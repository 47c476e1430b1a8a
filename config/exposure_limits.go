package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// This file compares the policies, prices and plans that single out routes.

// activeLimits is [Config.limitsByRoute] without the policies that are off.
func (c *Config) activeLimits() map[string][]string {
	limits := c.limitsByRoute()
	for i := range c.Policies {
		if p := &c.Policies[i]; p.Mode == "off" {
			for _, name := range p.Routes {
				limits[name] = slices.DeleteFunc(limits[name], func(limit string) bool { return limit == "policy "+p.Name })
			}
		}
	}
	maps.DeleteFunc(limits, func(_ string, own []string) bool { return len(own) == 0 })
	return limits
}

// limitsOfRemoved returns the limits of the removed route i that should still apply to its requests. They are those that still
// exist, or all if its file has gone or is cut short.
func (s *exposureSearch) limitsOfRemoved(i int) (kept []string) {
	for _, limit := range s.hadLimits[s.was.Routes[i].Name] {
		if s.isInDamagedFile(i) || s.existingLimits()[limit] {
			kept = append(kept, limit)
		}
	}
	return kept
}

// findExistingLimits returns the limits that single out some current route, and the plans that list routes.
func (s *exposureSearch) findExistingLimits() map[string]bool {
	exists := map[string]bool{}
	for _, limits := range s.limits {
		for _, limit := range limits {
			exists[limit] = true
		}
	}
	for _, plan := range s.now.Plans {
		exists[planText+plan.Name] = len(plan.Routes) > 0
	}
	return exists
}

// planText begins the text of a plan in [Config.limitsByRoute].
const planText = "plan "

// lackedLimit names a limit of p that r lacks, or returns "". Beside a public route, a similar policy takes its place.
func (s *exposureSearch) lackedLimit(r *Route, p *protection) string {
	for _, limit := range without(p.limits, s.limits[r.Name]) {
		isSimilar := func(own string) bool {
			return s.policyKinds()[own] != "" && s.policyKinds()[own] == s.policyKinds()[limit]
		}
		if p.guard.IsGuarded() || !slices.ContainsFunc(s.limits[r.Name], isSimilar) {
			return limit
		}
	}
	return ""
}

// policyKinds maps each policy's text in [Config.limitsByRoute] to one that is equal for policies which count the same thing.
func (c *Config) policyKinds() map[string]string {
	kinds := map[string]string{}
	for i := range c.Policies {
		p := &c.Policies[i]
		kinds["policy "+p.Name] = fmt.Sprint(p.Algorithm, p.Dimensions, p.Mode)
	}
	return kinds
}

func (s *exposureSearch) lacksOnlyALimit(r *Route, p *protection) bool {
	guard := cmp.Or(p.edited, p.guard)
	return s.lackedLimit(r, p) != "" && lackedGuard(r, guard) == "" && r.keepsListenersOf(guard)
}
