package alertrules

import (
	"slices"
	"testing"

	"weir/internal/config"
	"weir/internal/monitor/analytics/outlook"
)

func TestQuotaOfOneClientAlertsOnlyForAReceiver(t *testing.T) {
	check := func(receivers []config.Receiver, want ...string) {
		t.Helper()
		atRisk := []outlook.Quota{{Policy: "shared", Limit: 10}, {Policy: "own", Key: "acme", Limit: 10}, {Policy: "ended", Key: "acme"}}
		atRisk = append(atRisk, outlook.Quota{Policy: "trial", Key: "acme", Limit: 10})
		var r Rules
		r.quotas(atRisk, &config.Config{
			Alerts:   config.Alerts{Receivers: receivers},
			Policies: []config.Policy{{Name: "trial", Dimensions: []string{"customer"}}},
		})
		var got []string
		for _, c := range r.found {
			got = append(got, c.Labels["policy"])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v get %q, want %q", receivers, got, want)
		}
	}
	check(nil, "shared")
	check([]config.Receiver{{Kinds: []string{"pool_down"}}}, "shared")
	check([]config.Receiver{{Kinds: []string{"quota_running_out"}}}, "shared", "own", "trial")
	check([]config.Receiver{{}}, "shared", "own")
}
