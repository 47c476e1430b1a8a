package monitoring

import (
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func TestOneImpatientClientIsOnlyANotice(t *testing.T) {
	need.Long(t)
	t.Parallel()
	const script = "203.0.113.7"
	for name, c := range map[string]struct {
		config  string
		isNamed bool
	}{
		"by address": {"", true},
		"secret":     {"dimensions: [{name: who, from: client_ip, secret: true}]\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWatched(t, watchedPool+c.config+"trusted_proxies: [127.0.0.1]\nalerts: {after: 1s}\n")
			s.send("orders", 10, "1h", 1100*time.Millisecond, "X-Forwarded-For: "+script)
			s.send("orders", 1, "1ms", time.Minute, "X-Forwarded-For: 203.0.113.8")
			harness.Eventually(t, namedWithin, "the status has the notice", s.StatusShows("impatient_client"))
			s.Ctl(t, "status --fail-on problem", 0, "has an impatient client")
			if got := s.StatusShows(script)(); got != c.isNamed {
				t.Errorf("the status shows the address: %v, want %v", got, c.isNamed)
			}
			if got := s.Metric("weir_http_impatient_client", `route="orders"`); got != 1 {
				t.Errorf("weir_http_impatient_client is %v, want 1", got)
			}
		})
	}
}
