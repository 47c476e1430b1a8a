package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/telemetry/finding"
)

// loweredBelow is the factor from which an adaptive limit is worth a mention.
const loweredBelow = 0.95

// lowered returns this gateway's adaptive limits that are below their configured ones, by policy.
func (b *Board) lowered() map[string]policy.Adaptation {
	all := map[string]policy.Adaptation{}
	policies := b.from.Policies()
	for _, t := range policies.Tallies() {
		if a := policies.Adaptation(t.Policy); a != nil && a.Factor <= loweredBelow {
			all[t.Policy] = *a
		}
	}
	return all
}

// judgeAdaptive adds each lowered limit, at the gateway where it is lowest. The policy is doing its job, so that is routine.
func (f *facts) judgeAdaptive() {
	lowest, where := map[string]policy.Adaptation{}, map[string]string{}
	maps.Copy(lowest, f.lowered)
	for _, node := range slices.Sorted(maps.Keys(f.others)) {
		for name, a := range f.others[node].Lowered {
			if own, ok := lowest[name]; !ok || a.Factor < own.Factor {
				lowest[name] = a
				where[name] = "At " + node + ", it"
			}
		}
	}
	names := slices.Sorted(maps.Keys(lowest))
	for _, name := range names[:min(len(names), maxPerKind)] {
		detail := cmp.Or(where[name], "It") + " currently allows " + lowest[name].String()
		f.add(finding.LimitLowered, finding.Labels{"policy": name}, time.Time{}, detail)
	}
}
