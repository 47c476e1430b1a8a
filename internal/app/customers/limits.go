package customers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/customer"
)

// maxStacked bounds the own limits that a customer has for one policy, one behind the other.
const maxStacked = 8

// withLimits returns a customer's own limits after a change. One that has ended stays for as long as its event may be due.
func (a *allowances) withLimits(had []customer.Limit, changes map[string]*api.LimitChange, now time.Time) ([]customer.Limit, error) {
	limits := slices.DeleteFunc(slices.Clone(had), func(l customer.Limit) bool {
		_, given := changes[l.Policy]
		return given && hasEnded(l.Until, now) || hasEnded(l.Until, now.Add(-announceEndsFor))
	})

	// The limits for a renamed policy keep the name that they were stored under, because some gateways may not know the new one yet.
	storedNames := map[string]string{}
	for i, l := range limits {
		if !hasEnded(l.Until, now) { // The name of one that has ended is a part of its event's ID.
			present := a.presentName(l.Policy)
			storedNames[present] = cmp.Or(storedNames[present], l.Policy)
			limits[i].Policy = storedNames[present]
		}
	}
	slices.SortStableFunc(limits, func(a, b customer.Limit) int { return cmp.Compare(a.Policy, b.Policy) })
	for _, given := range slices.Sorted(maps.Keys(changes)) {
		present := a.presentName(given)
		name := cmp.Or(storedNames[present], present)
		l, err := a.limitOf(present, changes[given], now)
		if isFirst := storedNames[present] == "" && changes[given] != nil; isFirst && err == nil {
			name = a.sharedName(present)
		}
		l.Policy = name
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
			return nil, fmt.Errorf("%s already has %d overlapping custom limits: remove them first with --limit %[1]s=plan", name, maxStacked)
		}
	}
	return limits, nil
}

// limitViews describes the own limits that have not ended, by policy.
func (r *Registry) limitViews(limits []customer.Limit, now time.Time) map[string]api.CustomerLimit {
	views := map[string]api.CustomerLimit{}
	for _, l := range slices.Backward(limits) {
		if hasEnded(l.Until, now) {
			continue
		}
		view := api.CustomerLimit{Limit: l.Limit, Burst: l.Burst, Until: r.InZone(l.Until)}
		name := r.allowances.presentName(l.Policy)
		if later, ok := views[name]; ok {
			view.Then = &later
		}
		views[name] = view
	}
	return views
}
