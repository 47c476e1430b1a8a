package overview

import (
	"testing"
	"time"

	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/internal/monitor/alerts"
)

// onePool returns the facts of gateway a in a fleet of three, with one pool p.
func onePool(queue pool.QueueView) *facts {
	view := pool.View{Name: "p", Seats: queue.Limit, Waiting: queue.Waiting, Queue: queue}
	view.Endpoints = make([]pool.EndpointView, 1)
	health := map[string]*Health{"a": {}, "b": {}, "c": {}}
	return &facts{now: noon, node: "a", health: health, pools: []busyPool{{View: view}}}
}

func TestSharedPoolIsJudgedByTheFleetsNumbers(t *testing.T) {
	f := onePool(pool.QueueView{Fleet: &pool.FleetView{Limit: 20, InFlight: 20, Waiting: 300, DelayMS: 80}})
	s := f.status()
	expect(t, "1 Pool p is full: 300 requests are waiting The fleet has 20 permits.\n", s.Level, s.Headline, s.Problems[0].Why)

	full := alerts.Condition{Kind: "pool_full", Labels: alerts.Labels{"pool": "p"}}
	f.health["a"].Conditions = []alerts.Held{{Condition: full, Since: noon.Add(-time.Minute)}}
	f.pools[0].shedding = shedding{"normal": 12}
	f.pools[0].overflow = 12
	f.others = map[string]*traffic{"b": {Pools: map[string]poolTraffic{"p": {Refused: 30, Shedding: shedding{"normal": 30}}}}, "c": {}}
	expect(t, "The fleet has 20 permits, and the pool is shedding 42 requests per second.\n", f.status().Problems[0].Why)

	f = onePool(pool.QueueView{Waiting: 1, DelayMS: 80, Fleet: &pool.FleetView{Limit: 20, InFlight: 3}})
	f.health["b"].Conditions = []alerts.Held{{Condition: full, Since: noon.Add(-time.Minute)}}
	expect(t, "All is well", f.status().Headline)

	f.pools[0].Queue.Fleet.Problems = []string{"b has permits of its own"}
	expect(t, "Pool p is full at b", f.status().Headline)
}

func TestPeersAreToldWhatTheCoordinatorLacks(t *testing.T) {
	tenants := []pool.TenantView{{Name: "acme", Share: 1, Permits: 2, Flow: 7}}
	pools := []pool.View{
		{Name: "idle"},
		{Name: "local", Queue: pool.QueueView{Tenants: tenants}},
		{Name: "shared", Queue: pool.QueueView{Tenants: tenants, Fleet: &pool.FleetView{}, ShedTotal: map[string]uint64{"low": 50, "high": 7}}},
	}
	pools[2].Queue.Refused = map[string]map[string]uint64{"queue_full": {"low": 50}}
	var shed meter
	shed.add(noon, counters{{"shared", byQueue}: {0}, {"shared", "low"}: {0}, {"shared", "high"}: {7}})
	told := trafficOfPools(pools, shed, noon.Add(step))
	expect(t, "2 1 7 0 10 map[low:10]", len(told), len(told["local"].Tenants), told["local"].Tenants[0].ID,
		len(told["shared"].Tenants), told["shared"].Refused, map[string]float64(told["shared"].Shedding))
}

func TestUnsharedPermitsAreNeverWell(t *testing.T) {
	f := onePool(pool.QueueView{Fleet: &pool.FleetView{Problems: []string{"Gateway c is older"}}})
	f.pools = append(f.pools, f.pools[0])
	s := f.status()
	expect(t, "1 Permits are not shared by all gateways 1 Gateway c is older.\n",
		s.Level, s.Headline, len(s.Problems), s.Problems[0].Why)

	held := func(summary string) alerts.Held {
		return alerts.Held{Key: summary, Condition: alerts.Condition{Kind: "permits_unshared", Summary: summary}}
	}
	f.health["a"].Conditions = []alerts.Held{held("Gateway c is older")}
	f.health["b"].Conditions = []alerts.Held{held("Gateway c is older"), held("Gateway d is silent")}
	s = f.status()
	expect(t, "2 Gateway c is older. Reported by a, b. Gateway d is silent. Reported by b.\n",
		len(s.Problems), s.Problems[0].Why, s.Problems[1].Why)
}

func TestTenantsAreMergedUnlessPermitsAreShared(t *testing.T) {
	own := []pool.TenantView{{Name: "acme", Share: 0.5, Permits: 1, Flow: 1}}
	f := onePool(pool.QueueView{Tenants: own})
	theirs := []flowView{
		{pool.TenantView{Name: "bulk", Share: 0.75, Permits: 6}, 2},
		{pool.TenantView{Name: "another hash of acme", Share: 0.25, Permits: 2}, 1},
	}
	f.others = map[string]*traffic{"b": {Pools: map[string]poolTraffic{"p": {Tenants: theirs}}}, "c": {}}
	expect(t, "map[p:[{bulk 0.6 6 0 0 2} {acme 0.3 3 0 0 1}]]", f.status().Tenants)

	f.pools[0].Queue.Fleet = &pool.FleetView{}
	expect(t, "map[p:[{acme 0.5 1 0 0 1}]]", f.status().Tenants)
}

func TestEndpointsAreNamedAsTheCauseOfShedding(t *testing.T) {
	f := onePool(pool.QueueView{Limit: 12, Shed: map[string]load.ShedView{"low": {Probability: 0.5}}, Utilization: 0.95})
	expect(t, "All is well", f.status().Headline) // No request has that priority.
	f.pools[0].shedding = shedding{"low": 5}
	s := f.status()
	expect(t, "Pool p has overloaded endpoints The endpoints report a utilization of 95%, and the pool is shedding 5 low-priority requests per second.\n",
		s.Headline, s.Problems[0].Why)

	f = onePool(pool.QueueView{Limit: 12, Shed: map[string]load.ShedView{"low": {Probability: 0.5}}})
	f.pools[0].shedding = shedding{"low": 5}
	f.load = load.View{Pool: "p", Worst: "endpoints", Signals: map[string]load.SignalView{"endpoints": {Value: 0.4, Load: 0.4}}}
	expect(t, "Pool p is full", f.status().Headline)
}

func TestOnlyAProvenLimitMakesAPoolFull(t *testing.T) {
	open := pool.QueueView{Limit: 64, HardLimit: 64, InFlight: 30, Overload: &pool.OverloadView{State: "open"}}
	expect(t, "All is well", onePool(open).status().Headline)

	queue := pool.QueueView{Limit: 12, Waiting: 40, DelayMS: 300, Overload: &pool.OverloadView{State: "testing"}}
	s := onePool(queue).status()
	expect(t, "1 Pool p may be overloaded Requests are waiting while weir tests a concurrency limit.\n", s.Level, s.Headline, s.Problems[0].Why)

	queue.Overload.State = "limiting"
	expect(t, "Pool p is full: 40 requests are waiting", onePool(queue).status().Headline)
}

func TestOnlyAFloodingTenantIsNamed(t *testing.T) {
	crowd := func(refused ...float64) (c pool.CrowdView) {
		for i, rate := range refused {
			c.Refused += rate
			c.Tenants = append(c.Tenants, pool.TenantView{Name: string(rune('x' + i)), Flow: uint64(i), Refused: rate})
		}
		return c
	}
	f := onePool(pool.QueueView{Crowd: crowd(4, 1), Tenants: []pool.TenantView{{Name: "x", Share: 0.75, Permits: 3}}})
	f.others = map[string]*traffic{"b": {Pools: map[string]poolTraffic{"p": {Crowd: crowd(1, 44)}}}}
	expect(t, "Tenant y accounts for 90% of the shed requests", flooder(f.crowdOf(f.pools[0].View), nil))
	expect(t, "map[p:[{x 0.75 3 0 5 0} {y 0 0 0 45 1}]]", f.tenants())

	f.others["b"].Pools["p"] = poolTraffic{Crowd: crowd(20, 25)}
	expect(t, "\n", flooder(f.crowdOf(f.pools[0].View), nil))
	expect(t, "Tenant x accounts for 80% of the waiting requests", flooder(pool.CrowdView{Waiting: 50, Tenants: []pool.TenantView{{Name: "x", Waiting: 40}}}, nil))
}

func TestQuietTenantThatIsShedIsNotBlamed(t *testing.T) {
	for _, refused := range []float64{0.1, 3} {
		tenants := []pool.TenantView{{Name: "quiet", Flow: 1, Refused: refused}, {Name: "batch", Flow: 2, Waiting: 80}}
		expect(t, "Tenant batch", flooder(pool.CrowdView{Waiting: 80, Refused: refused, Tenants: tenants}, nil))
	}
}

func TestTenantThatHoldsThePermitsLeads(t *testing.T) {
	crowd := pool.CrowdView{Refused: 3, Tenants: []pool.TenantView{{Name: "quick", Flow: 1, Refused: 3}}}
	holder := func(name string, flow uint64, share float64) []pool.TenantView {
		return []pool.TenantView{{Name: name, Flow: flow, Share: share}}
	}
	expect(t, "Tenant slow holds 99% of the permits, while quick has 100% of the shed", flooder(crowd, holder("slow", 2, 0.99)))
	expect(t, "Tenant quick accounts for 100%", flooder(crowd, holder("slow", 2, 0.5)))
	expect(t, "Tenant quick accounts for 100%", flooder(crowd, holder("quick", 1, 0.9)))
}

func TestOnlyItsOwnRefusalsMakeAFullPoolSerious(t *testing.T) {
	f := onePool(pool.QueueView{Limit: 4})
	full := alerts.Condition{Kind: "pool_full", Labels: alerts.Labels{"pool": "p"}}
	f.health["a"].Conditions = []alerts.Held{{Condition: full, Since: noon.Add(-time.Minute)}}
	f.pools[0].shedding = shedding{"normal": 9} // The gateway is short of memory.
	expect(t, "1", f.status().Level)

	f.pools[0] = busyPool{View: f.pools[0].View, overflow: 9} // A fallback serves them.
	s := f.status()
	expect(t, "2 It has 4 permits on this gateway, and its queue is turning away 9", s.Level, s.Problems[0].Why)
}
