package proxy

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/remote/kubeapi/kubetest"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestDiscovery has a stand-in for the API server. tests/kubernetes has the real one.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	pods := map[string]string{"blue": harness.Serve(t, harness.Say("blue")).Addr, "green": harness.Serve(t, harness.Say("green")).Addr}
	var refuses atomic.Bool
	api := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(500 * time.Millisecond) // lists are slow, and watches short
		if refuses.Load() {
			w.WriteHeader(http.StatusForbidden)
		} else if r.FormValue("watch") == "" {
			blue, green := kubetest.Slice("blue", "blue", pods["blue"]), kubetest.Slice("green", "green", pods["green"])
			json.NewEncoder(w).Encode(kubetest.Object{"kind": "EndpointSliceList", "items": []any{blue, green}})
		}
	})
	w := harness.Start(t, fixtures.AlertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, discovery: {kubernetes: {service: blue, api_server: "http://@api"}}}]
routes: [{name: all, pool: api}]
`, map[string]string{"api": api.Addr})
	served := func(when string) string {
		t.Helper()
		response, body := harness.Fetch(t, "GET", w.URL("/"), "")
		if ready, _ := w.Admin("GET", "/readyz", ""); response.StatusCode != http.StatusOK || ready != http.StatusOK {
			t.Fatalf("%s: a request gets %d, and /readyz %d", when, response.StatusCode, ready)
		}
		return body
	}
	served("right after the start")

	w.Rewrite(t, "service: blue", "service: green")
	harness.Eventually(t, 20*time.Second, "the reload switches", func() bool { return served("during a reload") == "green" })

	refuses.Store(true)
	harness.Eventually(t, 20*time.Second, "the alert fires", w.AlertsShow("discovery_failing"))
	harness.Eventually(t, 20*time.Second, "the status says what to do", w.StatusShows("grant the `list` and `watch`"))
	if up := w.Metric("weir_upstream_discovery_up", "default/green"); up != 0 {
		t.Errorf("weir_upstream_discovery_up is %v in an outage", up)
	}
	served("in an outage")

	refuses.Store(false)
	harness.Eventually(t, 20*time.Second, "the outage ends", func() bool { return w.Metric("weir_upstream_discovery_up", "default/green") == 1 })
}
