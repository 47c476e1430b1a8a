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
)

// tenants returns the fleet's heaviest tenants, and those that crowd the queue, by pool.
func (f *facts) tenants() map[string][]pool.TenantView {
	all := map[string][]pool.TenantView{}
	for _, p := range f.pools {
		tenants := p.Queue.Tenants
		if p.Queue.Fleet == nil {
			tenants = f.mergeTenants(p.View)
		}
		if tenants = withCrowd(tenants, f.crowdOf(p.View)); len(tenants) > 0 {
			all[p.Name] = tenants
		}
	}
	return all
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

// flooder names the tenant that has most of the shed requests, or else of the waiting ones. It returns "" if there is none.
func flooder(c pool.CrowdView) string {
	if len(c.Tenants) == 0 || c.Tenants[0].Name == "" {
		return ""
	}
	t := c.Tenants[0]
	share, what := t.Refused/c.Refused, "shed"
	if c.Refused == 0 {
		share, what = t.Waiting/c.Waiting, "waiting"
	}
	if share < floodShare {
		return ""
	}
	return "Tenant " + printable.Cut(t.Name, 60) + " sends " + number(100*min(1, share)) + "% of the " + what + " requests"
}
