package counts

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/policy/quota"
)

func TestEvidenceOfLoss(t *testing.T) {
	saved := time.Unix(1e9, 0)
	policies := []quota.Outline{{Name: "monthly", Algorithm: "quota"}, {Name: "daily", Scope: "cluster"}, {Name: "redis", Scope: "strict"}}
	for name, c := range map[string]struct {
		evidence
		want string
	}{
		"first start":                    {evidence{empty: true}, ""},
		"first start beside a backup":    {evidence{empty: true, backup: foundBackup{savedAt: saved}}, ""},
		"customers that have spent none": {evidence{empty: true, ranBefore: true, knownDisk: true, backup: foundBackup{savedAt: saved}}, ""},
		"restart":                        {evidence{disk: true, ranBefore: true}, ""},
		"rolling update":                 {evidence{peer: true, ranBefore: true, backup: foundBackup{savedAt: saved}}, ""},
		"no copy":                        {evidence{empty: true, ranBefore: true}, "the usage counters were lost"},
		"new cluster key":                {evidence{empty: true, stranger: true}, "a different cluster.key"},
		"crash without disks":            {evidence{backup: foundBackup{savedAt: saved}}, "as of 2001-09-09"},
		"stop without disks":             {evidence{backup: foundBackup{savedAt: saved, stopped: true}}, "the buckets of daily were"},
		"new name":                       {evidence{empty: true, backup: foundBackup{otherNode: "pod-1"}}, "node.name set to pod-1"},
	} {
		if got := c.verdict(policies); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
