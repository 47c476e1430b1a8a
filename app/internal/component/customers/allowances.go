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
	"weir/internal/customer/stored"
	"weir/internal/mono"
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

// quotaNamed returns the quota that has or had a name.
func (a *allowances) quotaNamed(name string) (policy.CustomerQuota, bool) {
	for _, q := range a.quotas() {
		if q.Config().AnswersTo(name) {
			return q, true
		}
	}
	return policy.CustomerQuota{}, false
}

// spentOfBase returns the units that a customer has spent of its present or former limits. It leaves out a debt: units that
// none of the customer's plans allowed, and that settle or a canceled top-up can explain.
func (a *allowances) spentOfBase(p *config.Policy, owner *customer.Customer, b policy.Balance, canceled int64) int64 {
	var highest int64
	for _, period := range owner.History {
		highest = max(highest, finite(a.planLimit(p.Name, period.Plan)))
	}
	beyondTopUps := b.Spent - b.Credit.Units
	debt := max(0, max(0, beyondTopUps)-highest)
	if p.Settle == "" {
		debt = min(debt, canceled)
	}
	ofPresent := min(b.Spent, finite(b.Base))
	return min(max(ofPresent, beyondTopUps-debt), customer.MaxLimit)
}

func (a *allowances) topUpWarnings(p *config.Policy, owner *customer.Customer, b policy.Balance, t stored.TopUp) (all []string) {
	if b.Limit == config.Unlimited {
		all = append(all, p.Name+" is unlimited for this customer, so the top-up has no effect for now")
	} else if owed := b.Spent - b.Credit.Raise(max(b.Base, t.Floor)); owed > 0 {
		all = append(all, fmt.Sprintf("the customer had overdrawn %s by %d, which the top-up pays for first", p.Name, owed))
	}
	if owner.Suspended {
		all = append(all, "the customer is suspended, so its requests get 403 until it is resumed")
	}
	if p.Scope == "local" && a.conf().Cluster.Enabled {
		all = append(all, p.Name+" has scope: local, so the customer gets these units at each gateway: write scope: cluster")
	}
	return all
}

// presentName returns what a policy that may have been renamed is called now.
func (a *allowances) presentName(name string) string {
	policies := a.conf().Policies
	if i := slices.IndexFunc(policies, func(p config.Policy) bool { return p.AnswersTo(name) }); i >= 0 {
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
			warnings = append(warnings, fmt.Sprintf("the customer's own limit %s=%d is lower than the plan's, and still applies: "+
				"remove it with --limit %[1]s=plan", l.Policy, l.Limit))
		}
	}
	return warnings
}

// reducedTopUps returns a warning for each quota in which a change makes spent units count against the customer's top-ups.
func (a *allowances) reducedTopUps(changed customer.Customer) (warnings []string) {
	current := a.directory.Customer(changed.Name)
	if current == nil || len(current.Credits) == 0 {
		return nil
	}
	changed.Credits = current.Credits
	unspent := func(b policy.Balance) int64 { return min(max(finite(b.Limit)-max(b.Spent, 0), 0), b.Credit.Units) }
	for name, q := range a.quotas() {
		b := q.Balances(mono.Now(), current, &changed)
		if lost := unspent(b[0]) - unspent(b[1]); lost > 0 {
			warnings = append(warnings, fmt.Sprintf("the customer has spent more of %s than its new limit, which uses up %d units "+
				"of its top-ups: set an own limit, or top it up again", name, lost))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// limitWarnings says where a changed customer gets less than its plan or its top-ups suggest.
func (a *allowances) limitWarnings(c *customer.Customer, change api.CustomerChange, now time.Time) (warnings []string) {
	if change.From != "" && len(c.Ahead) > 0 {
		now = c.Ahead[0].From
	}
	if change.Plan != nil {
		warnings = a.lowerLimits(c.Limits, *change.Plan, now)
	}
	return append(warnings, a.reducedTopUps(*c.At(now))...)
}

// withLowerLimits returns those of the named customers that an own limit keeps below the plan to which they move.
func (a *allowances) withLowerLimits(names []string, m move) (found []string) {
	for _, name := range names {
		if c := a.directory.Customer(name); c != nil && a.lowerLimits(c.Limits, m.to, cmp.Or(m.from, time.Now())) != nil {
			found = append(found, name)
		}
	}
	return found
}
