package overview

import (
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/observe/responses"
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

// over returns a pair's rates over the last n steps, or since it began or restarted. It needs two readings.
func (m meter) over(n int, name, part string) (a, b float64, ok bool) {
	key, last := [2]string{name, part}, len(m)-1
	for i := max(0, last-n); i < last; i++ {
		was, had := m[i].counters[key]
		if is, has := m[last].counters[key]; had && has && is[0] >= was[0] && is[1] >= was[1] {
			seconds := max(1, m[last].at.Sub(m[i].at).Seconds())
			return round(float64(is[0]-was[0]) / seconds), round(float64(is[1]-was[1]) / seconds), true
		}
	}
	return 0, 0, false
}

func (b *Board) sampleRates(now time.Time) {
	policies, endpoints, queues := counters{}, counters{}, counters{}
	for _, t := range b.from.Policies().Tallies() {
		policies[[2]string{t.Policy, t.Mode}] = [2]uint64{t.Allowed, t.Refused}
	}
	pools := b.from.Pools()
	for _, p := range pools {
		for _, e := range p.Endpoints {
			endpoints[[2]string{p.Name, e.Address}] = [2]uint64{e.Requests, e.Failures + e.ServerErrors}
		}
		var refused uint64
		for _, byPriority := range p.Queue.Refused {
			for _, n := range byPriority {
				refused += n
			}
		}
		queues[[2]string{p.Name}] = [2]uint64{refused}
	}
	targets := b.sampleTargets()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.targets.add(now, targets)
	b.policies.add(now, policies)
	b.endpoints.add(now, endpoints)
	b.queues.add(now, queues)
	b.pools = trafficOfPools(pools, b.queues)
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
			if theirs, ok := other.Policies[t.Policy]; ok && t.Shared {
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
		rates[p.Policy] = new(p.rate)
	}
	sum := b.from.Policies().Summary()
	sum.Unreachable = others.unreachable
	for i, p := range sum.Policies {
		sum.Policies[i].Rate1m = rates[p.Policy]
	}
	return sum
}

// Pools returns this gateway's pools with the rates of their endpoints, and with what the fleet's clients got.
func (b *Board) Pools() []pool.View {
	recent := sumRecent(b.allReports(), func(k responses.Key) string { return k.Pool })
	pools := b.from.Pools()
	for i := range pools {
		pools[i].Recent = recent[pools[i].Name].View()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range pools {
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
	refused float64
}

func (b *Board) busyPools() (all []busyPool) {
	pools := b.from.Pools()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, v := range pools {
		p := busyPool{View: v}
		p.refused, _, _ = b.queues.over(lately, p.Name, "")
		all = append(all, p)
	}
	return all
}
