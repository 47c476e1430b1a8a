package policy

import (
	"errors"
	"fmt"
	"slices"

	"weir/gateway/policy/busiest"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file divides node.limiter_memory among the policies, and finds those that are running out of it.

// tableBytes is how much memory the buckets and counts of all policies may take.
func (s *Set) tableBytes() int64 {
	budget := s.memory
	return max(budget-s.fixed, budget/2) - s.penaltyBytes
}

// bucketBytes is how much memory the buckets of one variant may take.
func (s *Set) bucketBytes() int64 {
	return max(s.memory/2, limiter.MinMaxBytes)
}

// ErrNoRoom is wrapped by the error for policies that don't fit in memory even while they are empty.
var ErrNoRoom = errors.New("more than half of node.limiter_memory")

// Limiters with all their shards may take maxFixed/shardedPart. Further ones get the fewest shards, so that the number of policies
// that fit doesn't depend on the cores.
const shardedPart = 8

// maxFixed is how much memory the empty limiters may take.
func (s *Set) maxFixed() int64 { return int64(s.conf.Node.LimiterMemory) / 2 }

// hasRoomForAllShards reports whether the next limiter may have all its shards. The first one always does.
func (s *Set) hasRoomForAllShards() bool { return s.sharded < s.maxFixed()/shardedPart }

// firstBytes returns the memory limit that a variant's limiter is made with, which sets its shards. Install raises it.
func (s *Set) firstBytes(v *variant) int64 {
	if v.hasAllShards {
		return s.bucketBytes()
	}
	return limiter.MinMaxBytes
}

// countFixed adds the memory that a variant takes while it is empty.
func (s *Set) countFixed(v *variant) {
	bytes := limiter.FixedBytes(s.firstBytes(v))
	s.fixed += bytes
	if v.hasAllShards {
		s.sharded += bytes
	}
}

func (s *Set) checkFixedMemory() error {
	if s.fixed <= s.maxFixed() {
		return nil
	}
	// More memory also gives more limiters all their shards.
	needed := 2 * (s.fixed + limiter.FixedBytes(0)) * shardedPart / (shardedPart - 1)
	return fmt.Errorf("%d policies and overrides need at least %d MiB, which is %w: raise that setting to %dMiB, "+
		"or remove some policies or overrides", len(s.variants), s.fixed>>20, ErrNoRoom, needed>>20+1)
}

// FitsBeside reports whether there is memory for the policies of both sets.
func (s *Set) FitsBeside(other *Set) bool { return s.fixed+other.fixed <= s.maxFixed() }

// countBytes is how much memory one counter may take.
func (s *Set) countBytes() int64 { return s.memory / 4 * 3 }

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
