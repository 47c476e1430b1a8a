package overview

import (
	"cmp"
	"slices"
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
	f.addQuota(single)
	notice := &f.found[len(f.found)-1]
	notice.Level = Notable
	notice.Routine = true
}

// addQuota adds the most urgent of some quotas.
func (f *facts) addQuota(quotas []*Key) {
	never := new(f.now.AddDate(100, 0, 0))
	k := slices.MinFunc(quotas, func(a, b *Key) int {
		return cmp.Or(b.Severity-a.Severity, cmp.Or(a.RunsOut, never).Compare(*cmp.Or(b.RunsOut, never)))
	})
	what := "is running out of its quota "
	if k.Severity == Serious {
		what = "has used up its quota "
	} else if k.RunsOut == nil {
		what = "has some risk of using up its quota "
	}
	more := count(len(quotas)-1, "more quota is running low", "more quotas are running low")
	f.add(k.Severity, aboutKey(k), what+k.Policy, k.LimitedSince, k.Advice, more)
}

func aboutKey(k *Key) subject { return subject{"limits", k.Policy, "", cmp.Or(k.Key, "The fleet")} }
