package alertrules

import (
	"slices"
	"testing"

	"weir/analytics/outlook"
	"weir/config"
)

func TestOnlyASharedQuotaAlertsByDefault(t *testing.T) {
	check := func(kinds []string, want ...string) {
		t.Helper()
		atRisk := []outlook.Quota{{Policy: "shared", Limit: 10}, {Policy: "own", Key: "acme", Limit: 10}, {Policy: "ended", Key: "acme"}}
		var r Rules
		r.quotas(atRisk, []config.Receiver{{Kinds: kinds}})
		var got []string
		for _, c := range r.found {
			got = append(got, c.Labels["policy"])
		}
		if !slices.Equal(got, want) {
			t.Errorf("a receiver of %q gets %q, want %q", kinds, got, want)
		}
	}
	check(nil, "shared")
	check([]string{"pool_down"}, "shared")
	check([]string{"quota_running_out"}, "shared", "own")
}
