package overview

import (
	"cmp"
	"maps"
	"slices"

	"weir/gateway/pool"
	"weir/internal/base/printable"
)

const (
	maxTenants = 8       // that are listed for their work, and again for crowding the queue
	floodShare = 2.0 / 3 // of a pool's shed or waiting requests, from which one tenant is named

	// Fewer requests than this wait on average while gateways pass shared permits around.
	leastWaiting = 0.5
	// leastFlood is the shed requests per second from which they show who floods a pool.
	leastFlood = 1
)

// tenants returns the fleet's heaviest tenants, and those that crowd the queue, by pool.
func (f *facts) tenants() map[string][]pool.TenantView {
	all := map[string][]pool.TenantView{}
	for _, p := range f.pools {
		if tenants := withCrowd(f.busiest(p.View), f.crowdOf(p.View)); len(tenants) > 0 {
			all[p.Name] = tenants
		}
	}
	return all
}

// busiest returns the tenants that do most of a pool's work in the fleet, the heaviest first.
func (f *facts) busiest(p pool.View) []pool.TenantView {
	if p.Queue.Fleet == nil {
		return f.mergeTenants(p)
	}
	return p.Queue.Tenants
}

// mergeTenants adds up the gateways' tenants of a pool whose permits are not shared.
func (f *facts) mergeTenants(p pool.View) (merged []pool.TenantView) {
	lists := [][]flowView{withFlows(p.Queue.Tenants)}
	for _, name := range slices.Sorted(maps.Keys(f.others)) {
		lists = append(lists, f.others[name].Pools[p.Name].Tenants)
	}
	total := 0.0 // includes the tenants that are too light to be listed
	for _, tenants := range lists {
		if len(tenants) == 0 || tenants[0].Share <= 0 || tenants[0].Permits <= 0 {
			continue
		}
		total += tenants[0].Permits / tenants[0].Share
		for _, t := range tenants {
			if i := slices.IndexFunc(merged, func(m pool.TenantView) bool { return m.Flow == t.ID }); i >= 0 {
				merged[i].Permits += t.Permits
			} else {
				merged = append(merged, pool.TenantView{Name: t.Name, Permits: t.Permits, Flow: t.ID})
			}
		}
	}
	for i := range merged {
		merged[i].Share = min(1, merged[i].Permits/total)
	}
	slices.SortFunc(merged, func(a, b pool.TenantView) int {
		return cmp.Or(cmp.Compare(b.Permits, a.Permits), cmp.Compare(a.Name, b.Name))
	})
	return merged[:min(len(merged), maxTenants)]
}

// crowdOf adds up the gateways' requests that have found a pool full. The most refused tenant comes first.
func (f *facts) crowdOf(p pool.View) (sum pool.CrowdView) {
	crowds := []pool.CrowdView{p.Queue.Crowd}
	for _, name := range slices.Sorted(maps.Keys(f.others)) {
		crowds = append(crowds, f.others[name].Pools[p.Name].Crowd)
	}
	for _, c := range crowds {
		sum.Waiting += c.Waiting
		sum.Refused += c.Refused
		sum.Tenants = addCrowd(sum.Tenants, c.Tenants)
	}
	sum.Tenants = slices.DeleteFunc(sum.Tenants, func(t pool.TenantView) bool { return t.Refused == 0 && t.Waiting < leastWaiting })
	slices.SortFunc(sum.Tenants, func(a, b pool.TenantView) int {
		return cmp.Or(cmp.Compare(b.Refused, a.Refused), cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Name, b.Name))
	})
	return sum
}

// addCrowd adds the waiting and refused requests of some tenants to a list, which it may change.
func addCrowd(list, tenants []pool.TenantView) []pool.TenantView {
	for _, t := range tenants {
		i := slices.IndexFunc(list, func(other pool.TenantView) bool { return other.Flow == t.Flow })
		if i < 0 {
			i = len(list)
			list = append(list, pool.TenantView{Name: t.Name, Flow: t.Flow})
		}
		list[i].Waiting = round(list[i].Waiting + t.Waiting)
		list[i].Refused = round(list[i].Refused + t.Refused)
	}
	return list
}

func withCrowd(busiest []pool.TenantView, crowd pool.CrowdView) []pool.TenantView {
	return addCrowd(slices.Clone(busiest), crowd.Tenants[:min(len(crowd.Tenants), maxTenants)])
}

// flooder names the tenant that has most of the shed or waiting requests. It returns "" if there is none.
func flooder(c pool.CrowdView, busiest []pool.TenantView) string {
	t, part := mostCrowding(c)
	if t.Name == "" {
		return ""
	}
	name := printable.Cut(t.Name, 60)
	// A few slow requests can hold all permits, so that the quick ones of another tenant are shed.
	if len(busiest) > 0 && busiest[0].Share >= floodShare && busiest[0].Flow != t.Flow && busiest[0].Name != "" {
		holder := printable.Cut(busiest[0].Name, 60)
		return "Tenant " + holder + " holds " + number(100*busiest[0].Share) + "% of the permits, while " + name + " has " + part
	}
	return "Tenant " + name + " accounts for " + part
}

// mostCrowding returns the tenant that has most of the shed requests, or else of the waiting ones, and describes its part.
func mostCrowding(c pool.CrowdView) (t pool.TenantView, part string) {
	if len(c.Tenants) == 0 {
		return t, ""
	}
	refused := c.Tenants[0]
	waiting := slices.MaxFunc(c.Tenants, func(a, b pool.TenantView) int { return cmp.Compare(a.Waiting, b.Waiting) })
	fillsQueue := waiting.Waiting >= max(leastWaiting, floodShare*c.Waiting)
	isShed := refused.Refused >= max(leastFlood, floodShare*c.Refused)
	// A quiet tenant of low priority may be shed because another one fills the queue.
	isOutweighed := fillsQueue && waiting.Flow != refused.Flow && waiting.Waiting >= refused.Refused
	switch {
	case isShed && !isOutweighed:
		return refused, number(100*min(1, refused.Refused/c.Refused)) + "% of the shed requests"
	case fillsQueue:
		return waiting, number(100*min(1, waiting.Waiting/c.Waiting)) + "% of the waiting requests"
	}
	return t, ""
}
