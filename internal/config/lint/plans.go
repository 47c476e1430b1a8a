package lint

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/config/faulttext"
)

// warnOfEarlyPlans finds the customers whose first plan is dated ahead. Nothing would restrict them until then, so it applies at once.
func (c linter) warnOfEarlyPlans(warn func(path, format string, args ...any)) {
	zone := c.Usage.Location()
	for i, listed := range c.Customers {
		if listed.Since == "" || len(listed.FormerPlans) > 0 {
			continue
		}
		if since, _ := config.ParseTime(listed.Since, zone); since.After(time.Now()) {
			warn(fmt.Sprintf("customers[%d].since", i), "the `since` date is in the future and no earlier plan is listed, "+
				"so this plan applies immediately, without the monthly fee: list the customer's current plan under former_plans")
		}
	}
}

// warnOfPlans finds the limits of plans that have no effect, or another than it seems.
func (c linter) warnOfPlans(warn func(path, format string, args ...any)) {
	policies := c.PoliciesByName()
	undefined := config.UndefinedAmong("policy", slices.Sorted(maps.Keys(policies)))
	for i := range c.Plans {
		plan := &c.Plans[i]
		for _, name := range slices.Sorted(maps.Keys(plan.Limits)) {
			path := fmt.Sprintf("plans[%d].limits.%s", i, name)
			switch p := policies[name]; {
			case p == nil:
				warn(path, "plan %s: this limit has no effect unless the policy exists in the control store; %s",
					plan.Name, undefined(name))
			case len(p.Dimensions) == 0:
				warn(path, "plan %s: policy %s counts all clients together; set `dimensions: [customer]` on the policy to limit each customer separately",
					plan.Name, name)
			case len(p.Dimensions) > 1 && slices.Contains(p.Dimensions, "plan") && slices.Contains(c.CallerDimensions(), "plan"):
				warn(path, "plan %s: policy %s is keyed by plan, so changing plans resets the usage counter: remove `plan` from the policy's dimensions",
					plan.Name, name)
			}
		}
	}
}

// warnOfPoolPlans finds pools for plans that the file lacks. That is no error, because the control store may have them.
func (c linter) warnOfPoolPlans(r *config.Route, path string, warn warnFunc) {
	if r.PoolBy != "plan" || !slices.Contains(c.CallerDimensions(), r.PoolBy) {
		return
	}
	for i, s := range r.Split {
		for _, name := range s.Values() {
			if name != "" && !slices.ContainsFunc(c.Plans, func(p config.Plan) bool { return p.Name == name }) {
				warn(fmt.Sprintf("%s.split[%d].for", path, i), "the configuration file has no plan %s: check the name", faulttext.Quote(name))
			}
		}
	}
}
