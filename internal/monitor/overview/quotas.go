package overview

import (
	"cmp"
	"slices"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
)

// judgeQuotas adds the most urgent quota that all callers share, and the most urgent one of a single key. The latter is routine.
func (f *facts) judgeQuotas(short []*Key) {
	var shared, single []*Key
	for _, k := range short {
		if k.Key == "" {
			shared = append(shared, k)
		} else {
			single = append(single, k)
		}
	}
	if len(shared) > 0 {
		f.addQuota(shared)
	}
	if len(single) == 0 {
		return
	}
	notice := f.addQuota(single)
	notice.Level = Notable
	notice.Routine = true
}

// addQuota adds the most urgent of some quotas.
func (f *facts) addQuota(quotas []*Key) *entry {
	never := new(f.now.AddDate(100, 0, 0))
	k := slices.MinFunc(quotas, func(a, b *Key) int {
		return cmp.Or(b.Severity-a.Severity, cmp.Or(a.RunsOut, never).Compare(*cmp.Or(b.RunsOut, never)))
	})
	kind := finding.QuotaRunningOut
	if k.Severity == Serious {
		kind = finding.QuotaUsedUp
	} else if k.RunsOut == nil {
		kind = finding.QuotaAtRisk
	}
	more := printable.Clause(len(quotas)-1, "more quota is running low", "more quotas are running low")
	return f.add(kind, aboutKey(k), k.LimitedSince, k.Advice, more)
}
