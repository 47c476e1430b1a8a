package balancer

import "weir/internal/base/mono"

// Alternative rates the best endpoint that a request could try in place of its present one. A higher value is better.
type Alternative uint8

const (
	NoAlternative       Alternative = iota
	DoubtfulAlternative             // tried already, ejected or resting
	UntriedAlternative              // not tried yet, but unreachable or failing of late
	UsableAlternative               // not tried yet, and counted by Pool.Usable
	ServingAlternative              // usable, and without a failure since its last good response
)

// Alternative rates the endpoints other than e for a request that has tried some. It ignores MaxConnections, and changes nothing.
func (e *Endpoint) Alternative(tried *Set, now mono.Time) (best Alternative) {
	v := e.pool.view.Load()
	if v.next != mono.Never && !e.outOfRotation.Load() { // An ejection or a rest ends as soon as the last endpoint fails.
		best = DoubtfulAlternative
	}
	for i, other := range v.all {
		isInUse := v.rank[i] != unusable || (v.down && other.answering.trusted(now))
		switch {
		case other == e || !isInUse || !v.admits(other, false, now):
		case tried.Has(other):
			best = max(best, DoubtfulAlternative)
		case !other.isUsable():
			best = max(best, UntriedAlternative)
		case other.failing.Load() > 0:
			best = max(best, UsableAlternative)
		default:
			return ServingAlternative
		}
	}
	return best
}
