package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/gateway/pool"
	"weir/internal/capacity/overload"
)

const maxTenants = 8 // that are listed for a pool

// The title of a problem with shared permits.
var permitsSubject = subject{area: "pools", name: "Permits"}

const permitsUnshared = "are not shared by all gateways"

// poolTraffic is what a gateway tells its peers about a pool. It has only what they can't know from the pool's coordinator.
type poolTraffic struct {
	Refused float64    // requests a second that got no shared permit
	Tenants []flowView // the heaviest, if the permits are not shared
}

// flowView is a tenant with its flow, which the admin API leaves out.
type flowView struct {
	pool.TenantView
	ID uint64
}

func withFlows(tenants []pool.TenantView) (views []flowView) {
	for _, t := range tenants {
		views = append(views, flowView{t, t.Flow})
	}
	return views
}

// trafficOfPools leaves out the pools that have nothing to tell.
func trafficOfPools(pools []pool.View, queues meter) map[string]poolTraffic {
	all := map[string]poolTraffic{}
	for _, p := range pools {
		refused, _, _ := queues.over(lately, p.Name, "")
		switch shared := p.Queue.Fleet != nil; {
		case shared && refused > 0:
			all[p.Name] = poolTraffic{Refused: refused}
		case !shared && len(p.Queue.Tenants) > 0:
			all[p.Name] = poolTraffic{Tenants: withFlows(p.Queue.Tenants)}
		}
	}
	return all
}

// crowding is how full a pool is. With shared permits the numbers are the fleet's, because a gateway's own permits come
// and go with its demand.
type crowding struct {
	waiting int
	delayMS float64
	testing bool     // an adaptive limit has yet to prove that the servers are full
	refused float64  // requests a second
	size    string   // a sentence that gives the number of permits
	fullAt  []string // other gateways whose own permits are used up
}

func (f *facts) crowding(p busyPool) crowding {
	c := crowding{
		waiting: p.Waiting,
		delayMS: p.Queue.DelayMS,
		testing: p.Queue.Overload != nil && p.Queue.Overload.State == string(overload.Testing),
		refused: p.refused,
		size:    "It has " + count(max(1, p.Seats), "permit", "permits"),
		fullAt:  f.peersWith("pool_full", p.Name, fullFor),
	}
	shared := p.Queue.Fleet
	if shared == nil {
		return c
	}
	c.waiting = shared.Waiting
	c.delayMS = shared.DelayMS
	c.size = "The fleet has " + count(max(1, shared.Limit), "permit", "permits")
	for _, other := range f.others {
		c.refused += other.Pools[p.Name].Refused
	}
	if len(shared.Problems) == 0 { // the pool is full at all gateways or at none, so the peers' reports are out of date
		c.fullAt = nil
	}
	return c
}

// judgeSharing reports unshared permits in the moment before the alert rules have found them.
func (f *facts) judgeSharing() {
	if slices.ContainsFunc(f.found, func(p Problem) bool { return p.Title[1] == permitsUnshared }) {
		return
	}
	for _, p := range f.pools {
		if shared := p.Queue.Fleet; shared != nil && len(shared.Problems) > 0 {
			f.addOverload(Notable, permitsSubject, permitsUnshared, time.Time{}, shared.Problems...)
			f.found[len(f.found)-1].kind = "permits_unshared"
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
			tenants = f.mergeTenants(p.View)
		}
		if len(tenants) > 0 {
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
