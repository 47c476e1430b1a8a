package outcome

import (
	"maps"

	"weir/internal/telemetry/pathgroup"
)

// maxPathWatches is how many path groups of a route are judged by themselves.
const maxPathWatches = 32

// pathWatches follows the refusals of each path group that several clients use, as if it were a route.
type pathWatches map[pathgroup.Group]*refusalWatch

// step takes a route's next record, and returns the refusals of the group that has lost the most clients, or nil.
func (p *pathWatches) step(r *record, b background) (worst *refusing) {
	groups, causes := window{r}.groups(), window{r}.causes()
	for group, g := range groups {
		if g.served.count() >= several && len(*p) < maxPathWatches && group != *pathgroup.Other {
			entry(p, group)
		}
	}
	for group, w := range *p {
		own := &record{step: r.step}
		if g := groups[group]; g != nil {
			own.add(&tally{
				counts: counts{admitted: g.served, refused: g.refused},
				causes: causes,
				groups: map[pathgroup.Group]*groupTally{group: g},
			})
		}
		if f := w.step(own, b); f != nil && f.usual.served >= many && (worst == nil || f.usual.served > worst.usual.served) {
			f.isOnePath = true
			worst = f
		}
	}
	maps.DeleteFunc(*p, func(_ pathgroup.Group, w *refusalWatch) bool { return w.known.all.requests == 0 })
	return worst
}
