package overview

import (
	"cmp"
	"slices"
	"time"

	"weir/gateway/pool"
)

const maxTenants = 8 // that are listed for a pool

// The title of a problem with shared permits.
var permitsSubject = subject{area: "pools", name: "Permits"}

const permitsUnshared = "are not shared by all gateways"

// crowding is how full a pool is. With shared permits the numbers are the fleet's, because a gateway's own permits come
// and go with its demand.
type crowding struct {
	waiting int
	delayMS float64
	size    string // a sentence that gives the number of permits
	refuses string // continues size, up to the rate of this gateway's refusals
}

func crowdingOf(p pool.View) crowding {
	if f := p.Queue.Fleet; f != nil {
		return crowding{
			waiting: f.Waiting,
			delayMS: f.DelayMS,
			size:    "The fleet has " + count(max(1, f.Limit), "permit", "permits"),
			refuses: ", and this gateway refuses ",
		}
	}
	return crowding{
		waiting: p.Waiting,
		delayMS: p.Queue.DelayMS,
		size:    "It has " + count(max(1, p.Seats), "permit", "permits"),
		refuses: " and refuses ",
	}
}

// judgeSharing reports unshared permits in the moment before the alert rules have found them.
func (f *facts) judgeSharing() {
	if slices.ContainsFunc(f.found, func(p Problem) bool { return p.Title[1] == permitsUnshared }) {
		return
	}
	for _, p := range f.pools {
		if shared := p.Queue.Fleet; shared != nil && len(shared.Problems) > 0 {
			f.add(Notable, permitsSubject, permitsUnshared, time.Time{}, shared.Problems...)
			return
		}
	}
}

// tenants returns the fleet's heaviest tenants, by pool.
func (f *facts) tenants() map[string][]pool.TenantView {
	all := map[string][]pool.TenantView{}
	for _, p := range f.pools {
		tenants := p.Queue.Tenants
		if p.Queue.Fleet == nil {
			tenants = f.mergeTenants(p.Name)
		}
		if len(tenants) > 0 {
			all[p.Name] = tenants
		}
	}
	return all
}

// mergeTenants adds up the gateways' tenants of a pool whose permits are not shared.
func (f *facts) mergeTenants(name string) (merged []pool.TenantView) {
	permits := map[string]float64{}
	total := 0.0 // includes the tenants that are too light to be listed
	for _, h := range f.health {
		tenants := h.Tenants[name]
		if len(tenants) == 0 || tenants[0].Share <= 0 || tenants[0].Permits <= 0 {
			continue
		}
		total += tenants[0].Permits / tenants[0].Share
		for _, t := range tenants {
			permits[t.Name] += t.Permits
		}
	}
	for tenant, held := range permits {
		merged = append(merged, pool.TenantView{Name: tenant, Share: min(1, held/total), Permits: held})
	}
	slices.SortFunc(merged, func(a, b pool.TenantView) int {
		return cmp.Or(cmp.Compare(b.Permits, a.Permits), cmp.Compare(a.Name, b.Name))
	})
	return merged[:min(len(merged), maxTenants)]
}
