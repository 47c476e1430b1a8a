package alertrules

import (
	"maps"
	"slices"
	"time"

	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// plans reports the plans and limits that customers pay for and don't get.
func (r *Rules) plans(after time.Duration) {
	policies := r.from.Gateway.Snapshot().Policies
	for _, plan := range slices.Sorted(maps.Keys(policies.MissingPlans())) {
		r.add(finding.PlanMissing, after, alerts.Labels{"plan": plan}, "%s", r.from.MissingPlan(plan))
	}
	for _, l := range policies.IdleLimits() {
		r.add(finding.PlanLimitIdle, after, alerts.Labels{"plan": l.Plan, "policy": l.Policy},
			"plan %s sets a limit for policy %s, which is not in the configuration file or the control store: create the policy, "+
				"or fix the name in the plan", l.Plan, l.Policy)
	}
}

// blocks reports the blocks that this gateway can't apply.
func (r *Rules) blocks(after time.Duration) {
	if r.from.Gateway.Blocks.Count(time.Now()) == 0 {
		return
	}
	problems := r.from.Gateway.Blocks.Problems(r.from.Gateway.Snapshot().Rules, time.Now())
	total := 0
	for _, n := range problems {
		total += n
	}
	if total > 0 {
		r.add(finding.BlocksInactive, after, alerts.Labels{},
			"some blocks have no effect (%d in total; see weir blocks), for example because %s", total, slices.Min(slices.Collect(maps.Keys(problems))))
	}
}
