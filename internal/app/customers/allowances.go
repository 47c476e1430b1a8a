package customers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/customer"
)

// allowances works out what the active policies allow a customer, checks a change, and says what it does to that. It writes nothing.
type allowances struct {
	gateway    *gateway.Gateway
	directory  *customer.Directory
	zone       *time.Location             // of usage.timezone
	sharedName func(policy string) string // It is [Credit.SharedName].
}

func (a *allowances) conf() *config.Config { return a.gateway.Snapshot().Conf }

// presentName returns what a policy that may have been renamed is called now.
func (a *allowances) presentName(name string) string {
	policies := a.conf().Policies
	if i := slices.IndexFunc(policies, func(p config.Policy) bool { return slices.Contains(p.FormerNames, name) }); i >= 0 {
		return policies[i].Name
	}
	return name
}

func (a *allowances) planLimit(name, plan string) int64 {
	return policy.PlanLimit(a.gateway.Snapshot().Policies, a.presentName(name), plan)
}

// lowerLimits returns a warning for each own limit that keeps a customer below a plan which it has from some time on.
func (a *allowances) lowerLimits(limits []customer.Limit, plan string, from time.Time) (warnings []string) {
	for _, l := range limits {
		if !hasEnded(l.Until, from) && finite(l.Limit) < finite(a.planLimit(l.Policy, plan)) {
			warnings = append(warnings, fmt.Sprintf("the custom limit %s=%d is lower than the plan's limit and still applies: "+
				"remove it with --limit %[1]s=plan", l.Policy, l.Limit))
		}
	}
	return warnings
}

// limitWarnings says where a changed customer gets less than its plan suggests.
func (a *allowances) limitWarnings(c *customer.Customer, change api.CustomerChange, now time.Time) (warnings []string) {
	if change.From != "" && len(c.Ahead) > 0 {
		now = c.Ahead[0].From
	}
	if change.Plan != nil {
		warnings = a.lowerLimits(c.Limits, *change.Plan, now)
	}
	return warnings
}

// withLowerLimits returns those of the named customers that an own limit keeps below the plan to which they move.
func (a *allowances) withLowerLimits(names []string, plan string, from time.Time) (found []string) {
	for _, name := range names {
		if c := a.directory.Customer(name); c != nil && a.lowerLimits(c.Limits, plan, cmp.Or(from, time.Now())) != nil {
			found = append(found, name)
		}
	}
	return found
}
