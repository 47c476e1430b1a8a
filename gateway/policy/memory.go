package policy

import (
	"slices"

	"weir/gateway/internal/busiest"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file divides node.limiter_memory among the policies, and finds those that are running out of it.

// tableBytes is how much memory the buckets and counts of all policies may take.
func (s *Set) tableBytes() int64 {
	budget := int64(s.conf.Budgets().Limiter)
	return max(budget-s.fixed, budget/2) - s.penaltyBytes
}

// bucketBytes is how much memory the buckets of one variant may take.
func (s *Set) bucketBytes() int64 {
	return max(int64(s.conf.Budgets().Limiter)/2, limiter.MinMaxBytes)
}

// countBytes is how much memory one counter may take.
func (s *Set) countBytes() int64 { return int64(s.conf.Budgets().Limiter) / 4 * 3 }

// hasOpenKeys reports whether clients can make up keys of p.
func (s *Set) hasOpenKeys(p *policy) bool {
	return slices.ContainsFunc(p.dims, func(i int) bool {
		d := &s.rules.Dimensions[i]
		return !d.IsVerified() && d.Name != "route" && d.Name != "method"
	})
}

// reserveForCustomers sets a quarter of the memory aside if some policy counts authenticated clients.
func (s *Set) reserveForCustomers() {
	isVerified := func(i int) bool { return s.rules.Dimensions[i].IsVerified() }
	if slices.ContainsFunc(s.policies, func(p *policy) bool { return slices.ContainsFunc(p.dims, isVerified) && !s.hasOpenKeys(p) }) {
		s.reserve = s.tableBytes() / 4
	}
}

// reserveFor returns how much memory p must leave to other policies.
func (s *Set) reserveFor(p *policy) int64 {
	if s.hasOpenKeys(p) {
		return s.reserve
	}
	return 0
}

// highestFloor holds about 60,000 keys.
const highestFloor = 4 << 20

// floor returns the memory of each policy that the others can't take.
func (s *Set) floor() int64 {
	return min(s.tableBytes()/int64(4*max(1, len(s.policies))), highestFloor)
}

func (s *Set) floorsOfOthers() int64 { return int64(len(s.policies)-1) * s.floor() }

func (s *Set) floorOfVariant(p *policy) int64 { return s.floor() / int64(max(1, len(p.variants))) }

// reserveForBuckets is reserveFor for p's buckets. They also leave the room that a full counter needs for its overflow keys.
func (s *Set) reserveForBuckets(p *policy) int64 {
	if len(s.counters) == 0 {
		return s.reserveFor(p) + s.floorsOfOthers()
	}
	return s.reserveFor(p) + s.floorsOfOthers() + s.tableBytes()/12
}

// tables yields the state of each counter, and of the buckets that are nearly full.
func (s *Set) tables(yield func(busiest.Table) bool) {
	for id, c := range s.counters {
		if !yield(busiest.Table{ID: id, Policy: c.variants[0].policy.Name, Overflow: c.Overflow(), NearlyFull: c.IsNearlyFull()}) {
			return
		}
	}
	if len(s.variants) == 0 || s.registry.budget.Used() < s.bucketBytes()/2 { // Reading the buckets' size locks each shard.
		return
	}
	free := s.registry.budget.Most() - s.registry.budget.Used()
	for _, v := range s.variants {
		if v.counter != nil || v.limiter == nil {
			continue
		}
		st := v.limiter.Stats()
		if min(st.MaxBytes-st.Bytes, max(free-s.reserveForBuckets(v.policy), s.floorOfVariant(v.policy)-st.Bytes)) > st.Bytes/8 {
			continue
		}
		if !yield(busiest.Table{ID: v.share, Policy: v.policy.Name, Growth: uint64(st.Keys) + st.Overflow}) {
			return
		}
	}
}

// Crowded returns the policies whose counts are not exact, because new keys have found no memory within the last minute.
func (g *Registry) Crowded(now mono.Time) (policies []string) { return g.crowding.Policies(now) }

// NearlyFull returns the other policies that have little memory left for new keys.
func (g *Registry) NearlyFull(now mono.Time) (policies []string) { return g.crowding.NearlyFull(now) }
