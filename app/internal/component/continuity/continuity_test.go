package continuity

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"weir/app/internal/component/countcopy"
	"weir/gateway/quota"
)

func TestEvidenceOfLoss(t *testing.T) {
	saved := time.Unix(1e9, 0)
	policies := []quota.Outline{{Name: "monthly"}, {Name: "daily", Scope: "cluster"}, {Name: "redis", Scope: "strict"}}
	for _, c := range []struct {
		evidence
		want string
	}{
		{evidence{empty: true}, ""},
		{evidence{disk: true, ranBefore: true}, ""},
		{evidence{peer: true, ranBefore: true}, ""},
		{evidence{empty: true, ranBefore: true}, "the usage counters were lost"},
		{evidence{empty: true, stranger: true}, "a different cluster.key"},
		{evidence{copy: countcopy.Found{SavedAt: saved}}, "as of 2001-09-09"},
		{evidence{copy: countcopy.Found{SavedAt: saved, Stopped: true}}, "the buckets of daily were"},
		{evidence{empty: true, copy: countcopy.Found{OtherNode: "pod-1"}}, "node.name set to pod-1"},
	} {
		got := cmp.Or(c.loss(), c.refilledBuckets(policies))
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v gives %q, want %q", c.evidence, got, c.want)
		}
	}
}
