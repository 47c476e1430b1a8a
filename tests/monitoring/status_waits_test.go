package monitoring

import (
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/telemetry/responses"
	"weir/tests/harness"
)

// recent returns what a list of the admin API says about the last 30 seconds of its first entry.
func recent(w *harness.Weir, list string) responses.View {
	var all []struct{ Recent responses.View }
	_, body := w.Admin("GET", "/api/v1/"+list, "")
	harness.NoError(w.T, json.Unmarshal([]byte(body), &all))
	return all[0].Recent
}

func TestAbandonedRequestsAreNotServed(t *testing.T) {
	t.Parallel()
	s := startWatched(t, watchedPool+"alerts: {after: 1s}\n")
	s.send("orders", 4, "1h", 1500*time.Millisecond)
	harness.Eventually(t, namedWithin, "the route has an alert", func() bool {
		return s.AlertsShow("route orders failed 100%")() && s.AlertsShow("clients gave up waiting for pool shop")()
	})
	var history struct{ Served, Abandoned []float64 }
	_, body := s.Admin("GET", "/api/v1/history", "")
	harness.NoError(t, json.Unmarshal([]byte(body), &history))
	if slices.Max(history.Served) > 0.2 || slices.Max(history.Abandoned) < 1 { // A request may end while a step is read.
		t.Errorf("history: %+v", history)
	}
	for _, name := range []string{"weir_http_abandoned_total", "weir_http_unanswered_total"} {
		if n := s.Metric(name, `route="orders"`); n < 5 {
			t.Errorf("%s is %v", name, n)
		}
	}
	if n := s.Metric("weir_http_failures_total"); n != 0 {
		t.Errorf("%v requests count as failed", n)
	}
}

func TestAnyGatewayShowsTheFleetsWaits(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/throttled" { // This response must not count in the times.
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		time.Sleep(1100 * time.Millisecond)
	})
	f := harness.StartFleetOf(t, nil, strings.Replace(harness.FleetConfig, "respond: {body: ok}", "pool: up", 1)+`
pools: [{name: up, endpoints: [{address: "`+up.Addr+`"}]}]
policies: [{name: twice, limit: 2, window: 1h, scope: local}]
`, harness.Bin, harness.Bin)
	busy, idle := f.Nodes[0], f.Nodes[1]
	began := time.Now()
	harness.Fetch(t, "GET", busy.URL("/"), "")
	took := 1000 * time.Since(began).Seconds()
	harness.Fetch(t, "GET", busy.URL("/throttled"), "")
	harness.Fetch(t, "GET", busy.URL("/"), "")
	harness.Fetch(t, "GET", busy.URL("/"), "")
	harness.Eventually(t, 20*time.Second, "the other gateway knows", func() bool { return recent(idle, "routes").Limited == 2 })
	for _, list := range []string{"routes", "pools"} {
		v := recent(idle, list)
		if v.Throttled != 1 || v.Server < 1100 || v.Server > took || v.Queue+v.Limits > 0 || math.Abs(v.P50/v.Server-1) > 0.13 {
			t.Errorf("%s, after a request of %.0f ms: %+v", list, took, v)
		}
	}
	idle.Ctl(t, "status", 0, "APP 429", "route all", "pool up")
	for source, want := range map[string]float64{"gateway": 2, "endpoint": 1} {
		if got := busy.Metric("weir_http_too_many_requests_total", `source="`+source+`"`); got != want {
			t.Errorf("%v 429s from the %s, want %v", got, source, want)
		}
	}
}
