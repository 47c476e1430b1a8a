package overview

import (
	"slices"
	"time"

	"weir/gateway/pool"
	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
	"weir/shaping/overload"
)

// poolTraffic is what a gateway tells its peers about a pool. It has only what they can't know from the pool's coordinator.
type poolTraffic struct {
	Refused float64    // requests a second that got no shared permit
	Tenants []flowView // the heaviest, if the permits are not shared

	Shedding shedding
	Crowd    pool.CrowdView
	WaitsFor string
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
func trafficOfPools(pools []pool.View, shed meter, now time.Time) map[string]poolTraffic {
	all := map[string]poolTraffic{}
	for i, p := range pools {
		t := poolTraffic{Shedding: sheddingOf(&pools[i], shed, now), Crowd: p.Queue.Crowd, WaitsFor: p.WaitsFor}
		if p.Queue.Fleet != nil {
			t.Refused = overflowOf(&pools[i], shed, now)
		} else {
			t.Tenants = withFlows(p.Queue.Tenants)
		}
		if len(t.Shedding)+len(t.Tenants)+len(t.Crowd.Tenants) > 0 || t.Refused > 0 || t.WaitsFor != "" {
			all[p.Name] = t
		}
	}
	return all
}

// crowding is how full a pool is. With shared permits the numbers are the fleet's, because a gateway's own permits come
// and go with its demand.
type crowding struct {
	waiting  int
	delayMS  float64
	testing  bool     // an adaptive limit has yet to prove that the servers are full
	shedding shedding // the fleet's
	overflow float64  // requests a second that the queue refuses
	flooder  string   // a sentence that names the tenant, or ""
	size     string   // a sentence that gives the number of permits
	fullAt   []string // other gateways whose own permits are used up
}

func (f *facts) crowding(p busyPool) crowding {
	c := crowding{
		waiting:  p.Waiting,
		delayMS:  p.Queue.DelayMS,
		testing:  p.Queue.Overload != nil && p.Queue.Overload.State == string(overload.Testing),
		shedding: fleetShedding(p.shedding, p.Name, f.others),
		overflow: p.overflow,
		flooder:  flooder(f.crowdOf(p.View), f.busiest(p.View)),
		size:     "It has " + printable.Count(max(1, p.Seats), "permit"),
		fullAt:   f.peersWith(finding.PoolFull, p.Name, fullFor),
	}
	shared := p.Queue.Fleet
	if shared == nil {
		if len(f.health) > 1 {
			c.size += " on this gateway"
		}
		return c
	}
	c.waiting = shared.Waiting
	c.delayMS = shared.DelayMS
	c.size = "The fleet has " + printable.Count(max(1, shared.Limit), "permit")
	for _, other := range f.others {
		c.overflow += other.Pools[p.Name].Refused
	}
	if len(shared.Problems) == 0 { // the pool is full at all gateways or at none, so the peers' reports are out of date
		c.fullAt = nil
	}
	return c
}

// judgeSharing reports unshared permits in the moment before the alert rules have found them.
func (f *facts) judgeSharing() {
	if slices.ContainsFunc(f.found, func(e *entry) bool { return e.kind == finding.PermitsUnshared }) {
		return
	}
	for _, p := range f.pools {
		if shared := p.Queue.Fleet; shared != nil && len(shared.Problems) > 0 {
			e := f.add(finding.PermitsUnshared, nil, time.Time{}, shared.Problems...)
			e.related = map[string][]string{"peer": shared.Culprits}
			return
		}
	}
}
