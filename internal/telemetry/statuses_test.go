package telemetry

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestOnlyTrafficCreatesErrorSeries(t *testing.T) {
	h := NewHub()
	h.Route("idle")
	h.Endpoint("api", "idle:80")
	h.Route("used").Observe(GET, 200, time.Millisecond, 0, 0)
	h.Endpoint("api", "used:80").Observe(200, time.Millisecond)
	for name, want := range map[string]int{
		"weir_http_requests_total":     6, // 2xx, and 5xx for the usual methods
		"weir_upstream_requests_total": 3, // 2xx, 5xx and none
		"weir_grpc_responses_total":    0,
	} {
		if got, err := testutil.GatherAndCount(h.registry, name); got != want || err != nil {
			t.Errorf("%s has %d series and the error %v, want %d series", name, got, err, want)
		}
	}
}
