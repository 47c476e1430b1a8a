package customers

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"weir/config"
	"weir/gateway/policy"
	"weir/internal/api"
	"weir/internal/customer"
	"weir/internal/mono"
)

// maxStacked bounds the own limits that a customer has for one policy, one behind the other.
const maxStacked = 8

// withLimits returns a customer's own limits after a change. One that has ended stays for as long as its event may be due.
func (r *Registry) withLimits(had []customer.Limit, changes map[string]*api.LimitChange, now time.Time) ([]customer.Limit, error) {
	limits := slices.DeleteFunc(slices.Clone(had), func(l customer.Limit) bool {
		_, given := changes[l.Policy]
		return given && hasEnded(l.Until, now) || hasEnded(l.Until, now.Add(-announceEndsFor))
	})
	for i, l := range limits {
		if !hasEnded(l.Until, now) { // The name of one that has ended is a part of its event's ID.
			limits[i].Policy = r.presentName(l.Policy)
		}
	}
	slices.SortStableFunc(limits, func(a, b customer.Limit) int { return cmp.Compare(a.Policy, b.Policy) })
	for _, given := range slices.Sorted(maps.Keys(changes)) {
		name := r.presentName(given)
		l, err := r.limitOf(name, changes[given], now)
		isSame := func(l customer.Limit) bool { return l.Policy == name }
		if changes[given] == nil && (err == nil || slices.ContainsFunc(had, isSame)) { // It can be removed after its policy was.
			limits = slices.DeleteFunc(limits, isSame)
			continue
		}
		if err != nil {
			return nil, err
		}
		limits = customer.WithLimit(limits, l)
		if beyond := slices.IndexFunc(limits, isSame) + maxStacked; beyond < len(limits) && isSame(limits[beyond]) {
			return nil, fmt.Errorf("%s has %d own limits, one behind the other: remove them first, with --limit %[1]s=plan", name, maxStacked)
		}
	}
	return limits, nil
}

// presentName returns what a policy that may have been renamed is called now.
func (r *Registry) presentName(name string) string {
	policies := r.conf().Policies
	if i := slices.IndexFunc(policies, func(p config.Policy) bool { return p.AnswersTo(name) }); i >= 0 {
		return policies[i].Name
	}
	return name
}

// limitViews describes the own limits that have not ended, by policy.
func (r *Registry) limitViews(limits []customer.Limit, now time.Time) map[string]api.CustomerLimit {
	views := map[string]api.CustomerLimit{}
	for _, l := range slices.Backward(limits) {
		if hasEnded(l.Until, now) {
			continue
		}
		view := api.CustomerLimit{Limit: l.Limit, Burst: l.Burst, Until: r.local(l.Until)}
		if later, ok := views[l.Policy]; ok {
			view.Then = &later
		}
		views[l.Policy] = view
	}
	return views
}

func (r *Registry) planLimit(name, plan string) int64 {
	return policy.PlanLimit(r.from.Gateway.Snapshot().Policies, r.presentName(name), plan)
}

// finite returns a limit as a number that can be compared with others.
func finite(limit int64) int64 {
	if limit == config.Unlimited {
		return math.MaxInt64
	}
	return limit
}

// lowerLimits returns a warning for each own limit that keeps a customer below a plan which it has from some time on.
func (r *Registry) lowerLimits(limits []customer.Limit, plan string, from time.Time) (warnings []string) {
	for _, l := range limits {
		if !hasEnded(l.Until, from) && finite(l.Limit) < finite(r.planLimit(l.Policy, plan)) {
			warnings = append(warnings, fmt.Sprintf("the customer's own limit %s=%d is lower than the plan's, and still applies: "+
				"remove it with --limit %[1]s=plan", l.Policy, l.Limit))
		}
	}
	return warnings
}

// reducedTopUps returns a warning for each quota in which a change makes spent units count against the customer's top-ups.
func (r *Registry) reducedTopUps(changed customer.Customer) (warnings []string) {
	current := r.directory.Customer(changed.Name)
	if current == nil || len(current.Credits) == 0 {
		return nil
	}
	changed.Credits = current.Credits
	unspent := func(b policy.Balance) int64 { return min(max(finite(b.Limit)-max(b.Spent, 0), 0), b.Credit.Units) }
	for name, q := range r.quotas() {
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
func (r *Registry) limitWarnings(c *customer.Customer, change api.CustomerChange, now time.Time) (warnings []string) {
	if change.From != "" && len(c.Ahead) > 0 {
		now = c.Ahead[0].From
	}
	if change.Plan != nil {
		warnings = r.lowerLimits(c.Limits, *change.Plan, now)
	}
	return append(warnings, r.reducedTopUps(*c.At(now))...)
}

// withLowerLimits returns those of the named customers that an own limit keeps below the plan to which they move.
func (r *Registry) withLowerLimits(names []string, m move) (found []string) {
	for _, name := range names {
		if c := r.directory.Customer(name); c != nil && r.lowerLimits(c.Limits, m.to, cmp.Or(m.from, time.Now())) != nil {
			found = append(found, name)
		}
	}
	return found
}
