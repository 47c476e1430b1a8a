package overview

import "weir/internal/telemetry"

// sampleTargets returns the counts of the routes with latency targets as a meter keeps them.
func (b *Board) sampleTargets() counters {
	all := counters{}
	if b.from.Targets == nil {
		return all
	}
	for route, c := range b.from.Targets() {
		all[[2]string{route}] = [2]uint64{c.Requests, c.Met}
	}
	return all
}

// ownTargets returns what this gateway has counted in about the last minute, by route.
func (b *Board) ownTargets() map[string]telemetry.TargetCounts {
	current := b.sampleTargets()
	var oldest counters
	b.mu.Lock()
	if len(b.targets) > 0 {
		oldest = b.targets[0].counters
	}
	b.mu.Unlock()

	recent := map[string]telemetry.TargetCounts{}
	for key, is := range current {
		was := oldest[key]
		if is[0] < was[0] || is[1] < was[1] { // The route was removed and put back.
			was = [2]uint64{}
		}
		if is[0] > was[0] {
			recent[key[0]] = telemetry.TargetCounts{Requests: is[0] - was[0], Met: is[1] - was[1]}
		}
	}
	return recent
}

// Targets returns how many requests with a latency target the fleet has had in about the last minute, and how many met it, by route.
func (b *Board) Targets() map[string]telemetry.TargetCounts {
	all := b.ownTargets()
	for _, other := range b.traffic.gather().current {
		for route, theirs := range other.Targets {
			sum := all[route]
			sum.Requests += theirs.Requests
			sum.Met += theirs.Met
			all[route] = sum
		}
	}
	return all
}
