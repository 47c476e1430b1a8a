package overview

import (
	"slices"
	"sync"
	"time"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/telemetry/responses"
)

const (
	minute = int(time.Minute / step) // in steps
	lately = 2                       // steps that count as the present
)

// counters holds pairs of counters under names of two parts.
type counters map[[2]string][2]uint64

// meter keeps a minute of readings, the oldest first.
type meter []reading

type reading struct {
	at time.Time
	counters
}

func (m *meter) add(now time.Time, c counters) {
	*m = append(slices.Delete(*m, 0, max(0, len(*m)-minute)), reading{now, c})
}

// rise returns how much a pair has grown in the last n steps, or since it began or restarted, and how long that took.
// The time is 0 without two readings.
func (m meter) rise(n int, key [2]string) (rise [2]uint64, took time.Duration) {
	last := len(m) - 1
	for i := max(0, last-n); i < last; i++ {
		was, had := m[i].counters[key]
		is, has := m[last].counters[key]
		hasGrown := is[0] >= was[0] && is[1] >= was[1]
		if had && has && hasGrown {
			return [2]uint64{is[0] - was[0], is[1] - was[1]}, max(time.Second, m[last].at.Sub(m[i].at))
		}
	}
	return rise, 0
}

// over returns the rates of a rise.
func (m meter) over(n int, name, part string) (a, b float64, ok bool) {
	rise, took := m.rise(n, [2]string{name, part})
	if took == 0 {
		return 0, 0, false
	}
	return round(float64(rise[0]) / took.Seconds()), round(float64(rise[1]) / took.Seconds()), true
}

// until returns the recent rate of a pair's first counter, which has a current value that is not among the readings.
// A reading that lacks the pair counts as 0.
func (m meter) until(now time.Time, current uint64, name, part string) float64 {
	if current == 0 {
		return 0
	}
	for _, r := range m[max(0, len(m)-1-lately):] {
		if was := r.counters[[2]string{name, part}]; current >= was[0] {
			return round(float64(current-was[0]) / max(1, now.Sub(r.at).Seconds()))
		}
	}
	return 0
}

func (b *Board) sampleRates(now time.Time) {
	policies, left := counters{}, counters{}
	for _, t := range b.from.Policies().Tallies() {
		policies[[2]string{t.Policy, t.Mode}] = [2]uint64{t.Allowed, t.Refused}
		if t.Queues {
			left[[2]string{t.Policy}] = [2]uint64{t.Departures, t.Allowed + t.Refused}
		}
	}
	pools := b.from.Sample()
	endpoints := make(counters, len(pools))
	shed := counters{} // without the counts that are still 0
	for _, p := range pools {
		for _, e := range p.Endpoints {
			endpoints[[2]string{p.Name, e.Address}] = [2]uint64{e.Requests, e.Failures + e.ServerErrors}
		}
		if n := queueRefusals(&p); n > 0 {
			shed[[2]string{p.Name, byQueue}] = [2]uint64{n}
		}
		for priority, n := range p.Queue.ShedTotal {
			if n > 0 {
				shed[[2]string{p.Name, priority}] = [2]uint64{n}
			}
		}
	}
	targets := b.sampleTargets()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.targets.add(now, targets)
	b.policies.add(now, policies)
	b.left.add(now, left)
	b.endpoints.add(now, endpoints)
	b.shed.add(now, shed)
	b.pools = trafficOfPools(pools, b.shed, now)
}

type policyRate struct {
	policy.Tally
	rate policy.Rates
}

// policyRates returns the rates that are known. It adds those of others to shared policies.
func (b *Board) policyRates(others map[string]*traffic) []policyRate {
	tallies := b.from.Policies().Tallies()
	all := make([]policyRate, 0, len(tallies))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range tallies {
		allowed, refused, known := b.policies.over(minute, t.Policy, t.Mode)
		rate := policy.Rates{Allowed: allowed, Refused: refused}
		for _, other := range others {
			if theirs, ok := other.Policies[t.Key]; ok && t.Shared {
				rate, known = plus(rate, theirs), true
			}
		}
		if known {
			all = append(all, policyRate{t, rate})
		}
	}
	return all
}

func plus(a, b policy.Rates) policy.Rates {
	return policy.Rates{Allowed: round(a.Allowed + b.Allowed), Refused: round(a.Refused + b.Refused)}
}

// Summary returns the policies' counts with their rates.
func (b *Board) Summary() policy.NodeSummary {
	others, rates := b.traffic.gather(), map[string]*policy.Rates{}
	for _, p := range b.policyRates(others.current) {
		rates[p.Key] = new(p.rate)
	}
	sum := b.from.Policies().Summary()
	sum.Unreachable = others.unreachable
	for i, p := range sum.Policies {
		sum.Policies[i].Rate1m = rates[p.Policy]
	}
	return sum
}

// Pools returns this gateway's pools with the rates of their endpoints, and with what the fleet's clients got.
// Each endpoint also has the fleet's figures. With all, the pools and endpoints that this gateway lacks are included.
func (b *Board) Pools(all bool) []pool.View {
	var servers fleetServers
	var asking sync.WaitGroup
	asking.Go(func() { servers = b.fleetServers() })
	pools := b.ownPools()
	asking.Wait()
	return servers.addTo(pools, all)
}

func (b *Board) ownPools() []pool.View {
	var others answers[traffic]
	var asking sync.WaitGroup
	asking.Go(func() { others = b.traffic.gather() })
	recent := sumRecent(b.allReports(), func(k responses.Key) string { return k.Pool })
	asking.Wait()
	pools := b.from.Pools()
	for i := range pools {
		pools[i].Recent = recent[pools[i].Name].View()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for n, p := range pools {
		pools[n].Shedding = fleetShedding(sheddingOf(&pools[n], b.shed, time.Now()), p.Name, others.current)
		for i, e := range p.Endpoints {
			if requests, failures, ok := b.endpoints.over(minute, p.Name, e.Address); ok {
				p.Endpoints[i].Rate1m = &pool.Rates{Requests: requests, Failures: failures}
			}
		}
	}
	return pools
}

// busyPool is a pool with its present rates.
type busyPool struct {
	pool.View
	shedding shedding // this gateway's
	overflow float64  // see overflowOf
}

func (b *Board) busyPools() (all []busyPool) {
	pools := b.from.Pools()
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for i, v := range pools {
		all = append(all, busyPool{View: v, shedding: sheddingOf(&pools[i], b.shed, now), overflow: overflowOf(&pools[i], b.shed, now)})
	}
	return all
}
