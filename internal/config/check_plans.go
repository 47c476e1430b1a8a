package config

import (
	"fmt"
	"maps"
	"slices"

	"weir/limiter"
)

// checkPlans checks the names, routes and limits of plans. Policies must have what they inherit.
func (k *checker) checkPlans() {
	k.checkNames("plans", len(k.c.Plans), func(i int) string { return k.c.Plans[i].Name })
	policies := k.c.PoliciesByName()
	for i := range k.c.Plans {
		plan, path := &k.c.Plans[i], fmt.Sprintf("plans[%d]", i)
		for j, name := range plan.Routes {
			k.checkReference(fmt.Sprintf("%s.routes[%d]", path, j), "route", name, &k.known.routes)
		}
		for _, name := range slices.Sorted(maps.Keys(plan.Limits)) {
			k.checkPlanLimit(path+".limits."+name, plan.Limits[name], policies[name])
		}
	}
}

// checkPlanLimit checks that a policy can count to a plan's numbers. p is nil if the file lacks it: it may be in the control store.
func (k *checker) checkPlanLimit(path string, l PlanLimit, p *Policy) {
	switch {
	case l.Limit < 0 && l.Burst != nil:
		k.fault(path+".burst", "a limit of %v cannot have a burst: remove `burst`", Amount{Units: l.Limit})
	case p == nil || l.Limit <= 0:
	case l.Burst != nil && !p.bursts():
		k.fault(path+".burst", "%s does not support burst (only token_bucket, leaky_bucket and adaptive do): remove `burst`", p.Algorithm)
	case p.Algorithm == "sliding_window" && l.Limit > maxSliding:
		k.fault(path+".limit", "a limit of %d exceeds the sliding window maximum of %d: lower it, or use `unlimited`",
			l.Limit, maxSliding)
	case l.Limit > maxShared:
		k.fault(path+".limit", "%d exceeds the maximum of %d for a plan: lower it, or use `unlimited`", l.Limit, int64(maxShared))
	case l.Burst != nil && *l.Burst > maxShared:
		k.fault(path+".burst", "%d exceeds the maximum of %d for a plan: lower it", *l.Burst, int64(maxShared))
	case l.Burst != nil && p.Window.Every > 0:
		if err := (limiter.Rate{N: l.Limit, Per: p.Window.Every, Burst: *l.Burst}).Validate(); err != nil {
			k.fault(path+".burst", "%v: use a smaller burst", err)
		}
	}
}

// maxShared is the most that gateways count together: counts are told in 1/256 units, in floating point.
const maxShared = 1 << 46

// PoliciesByName returns the policies for looking up the limits of plans. It is nil without plans.
func (c *Config) PoliciesByName() map[string]*Policy {
	if len(c.Plans) == 0 {
		return nil
	}
	all := make(map[string]*Policy, len(c.Policies))
	for i := range c.Policies {
		all[c.Policies[i].Name] = &c.Policies[i]
	}
	return all
}
