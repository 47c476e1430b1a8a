package customers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"weir/config"
	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/api"
	"weir/internal/customer"
)

// allowances works out what the active policies allow a customer, and what a change does to that. It writes nothing.
type allowances struct {
	gateway   *gateway.Gateway
	directory *customer.Directory
}

func (a *allowances) conf() *config.Config { return a.gateway.Snapshot().Conf }

// quotas returns the policies that can be topped up, by name.
func (a *allowances) quotas() map[string]policy.CustomerQuota {
	return policy.CustomerQuotas(a.gateway.Snapshot().Policies)
}

// quotaNamed returns the quota that has or had one of the names. It prefers the earlier ones.
func (a *allowances) quotaNamed(names ...string) (policy.CustomerQuota, bool) {
	quotas := a.quotas()
	for _, name := range names {
		for _, q := range quotas {
			if q.Config().AnswersTo(name) {
				return q, true
			}
		}
	}
	return policy.CustomerQuota{}, false
}

func (a *allowances) topUpWarnings(p *config.Policy, owner *customer.Customer, b policy.Balance, next customer.Checkpoint) (all []string) {
	owed := b.Credit.Plus(customer.Credit{Checkpoint: next}).Owed()
	if b.Limit == config.Unlimited {
		all = append(all, p.Name+" is unlimited for this customer, so the top-up has no effect for now")
	} else if owed > 0 {
		all = append(all, fmt.Sprintf("the customer had overdrawn %s by %d, which its top-ups pay off first", p.Name, owed))
	} else if beyond := next.Spent - next.Base; next.Number == 1 && beyond > 0 {
		all = append(all, fmt.Sprintf("the customer has used %d units more than its current limit, "+
			"which is normal after a downgrade or an overdrawn trial, and they are not deducted from the top-up; "+
			"to charge for them, or if they came from lost top-ups, cancel this top-up and add only the difference", beyond))
	}
	if owner.Suspended {
		all = append(all, "the customer is suspended, so its requests get 403 until it is resumed")
	}
	if p.Scope == "local" && a.conf().Cluster.Enabled {
		all = append(all, p.Name+" has local scope, so the customer gets these units on every gateway; set the policy's `scope` to `cluster`")
	}
	return all
}

// owed returns the units that a customer with top-ups has spent beyond its limit and its top-ups.
func owed(b policy.Balance) int64 {
	b.Credit.Checkpoint = b.Credit.Next(b.Spent, b.Credit.Base)
	return b.Credit.Owed()
}

// overdrawn returns the units that the next top-up must pay off. It is 0 before the first top-up, which forgives all that. It is
// also 0 while the count is unknown, or may include costs that a former limit covers.
func overdrawn(b policy.Balance) int64 {
	if b.Credit.Number == 0 || b.Spent < 0 || b.Credit.AwaitsLateCosts() {
		return 0
	}
	return owed(b)
}

// debtWarnings says how many units a customer has spent beyond its limit and its top-ups.
func debtWarnings(b policy.Balance) []string {
	if units := owed(b); units > 0 {
		return []string{fmt.Sprintf("the customer is now overdrawn by %d units, "+
			"which will be deducted from its next top-up", units)}
	}
	return nil
}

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
