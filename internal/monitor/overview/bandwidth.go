package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/telemetry/finding"
)

// shortfall is a direction of a shaping rule whose guarantees don't fit in its total.
type shortfall struct {
	Direction string
	Kept      float64 // share of the guarantees
}

// shortfalls returns this gateway's worst one for each rule.
func (b *Board) shortfalls() map[string]shortfall {
	all := map[string]shortfall{}
	if b.from.Bandwidth == nil {
		return all
	}
	for _, v := range b.from.Bandwidth() {
		if other, found := all[v.Rule]; v.GuaranteesKept != nil && (!found || *v.GuaranteesKept < other.Kept) {
			all[v.Rule] = shortfall{v.Direction, *v.GuaranteesKept}
		}
	}
	return all
}

// judgeGuarantees adds each rule that can't keep its guarantees at some gateway.
func (f *facts) judgeGuarantees() {
	all, where := map[string]shortfall{}, map[string]string{}
	maps.Copy(all, f.shortfalls)
	for _, node := range slices.Sorted(maps.Keys(f.others)) {
		for rule, s := range f.others[node].Shortfalls {
			if _, found := all[rule]; !found {
				all[rule] = s
				where[rule] = "At " + node + ", the"
			}
		}
	}
	rules := slices.Sorted(maps.Keys(all))
	for _, rule := range rules[:min(len(rules), maxPerKind)] {
		detail := fmt.Sprintf("%s busy flows' guarantees don't fit in the total, so each gets %.0f%% of its guarantee. "+
			"Raise total_%s, or lower the guarantees",
			cmp.Or(where[rule], "The"), 100*all[rule].Kept, all[rule].Direction)
		f.add(finding.GuaranteesUnkept, finding.Labels{"rule": rule}, time.Time{}, detail)
	}
}
