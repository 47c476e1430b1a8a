package alertrules

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/telemetry"
)

func TestReloads(t *testing.T) {
	var kept string
	check := func(isOK bool, exposures []config.Exposure, want ...string) {
		t.Helper()
		r := New(Sources{
			LastReload: func() telemetry.ConfigInfo { return telemetry.ConfigInfo{ReloadOK: isOK} },
			KeptFiles:  func() string { return kept },
			Exposures:  func() []config.Exposure { return exposures },
		})
		r.reloads("gw-1", time.Minute)
		var got []string
		for _, c := range r.found {
			got = append(got, fmt.Sprint(c.Kind, " ", c.Labels, " ", c.After))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	check(true, nil)
	check(false, nil, "reload_failed map[peer:gw-1] 1m0s")
	check(true, []config.Exposure{{Kind: "route", Name: "a", ID: "1"}, {Kind: "listener", Name: "web", ID: "2"}},
		"protection_lost map[exposure:1 route:a] 0s", "protection_lost map[exposure:2 listener:web] 0s")
	kept = "a.yaml is deleted or empty"
	check(true, nil, "reload_failed map[cause:kept peer:gw-1] 1m0s")
}
