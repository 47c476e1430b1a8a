package tests

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/remote/kubeapi/kubetest"
)

// TestDiscovery has a stand-in for the API server. tests/kubernetes has the real one.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	pods := map[string]string{"blue": serve(t, say("blue")).addr, "green": serve(t, say("green")).addr}
	var refuses atomic.Bool
	api := serve(t, func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(500 * time.Millisecond) // lists are slow, and watches short
		if refuses.Load() {
			w.WriteHeader(http.StatusForbidden)
		} else if r.FormValue("watch") == "" {
			blue, green := kubetest.Slice("blue", "blue", pods["blue"]), kubetest.Slice("green", "green", pods["green"])
			json.NewEncoder(w).Encode(kubetest.Object{"kind": "EndpointSliceList", "items": []any{blue, green}})
		}
	})
	w := startWeir(t, alertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, discovery: {kubernetes: {service: blue, api_server: "http://@api"}}}]
routes: [{name: all, pool: api}]
`, map[string]string{"api": api.addr})
	served := func(when string) string {
		t.Helper()
		response, body := fetch(t, "GET", w.url("/"), "")
		if ready, _ := w.admin("GET", "/readyz", ""); response.StatusCode != http.StatusOK || ready != http.StatusOK {
			t.Fatalf("%s: a request gets %d, and /readyz %d", when, response.StatusCode, ready)
		}
		return body
	}
	served("right after the start")

	w.rewrite(t, "service: blue", "service: green")
	eventually(t, 20*time.Second, "the reload switches", func() bool { return served("during a reload") == "green" })

	refuses.Store(true)
	eventually(t, 20*time.Second, "the alert fires", w.alertsShow("discovery_failing"))
	eventually(t, 20*time.Second, "the status says what to do", w.statusShows("grant the `list` and `watch`"))
	if up := w.metric("weir_upstream_discovery_up", "default/green"); up != 0 {
		t.Errorf("weir_upstream_discovery_up is %v in an outage", up)
	}
	served("in an outage")

	refuses.Store(false)
	eventually(t, 20*time.Second, "the outage ends", func() bool { return w.metric("weir_upstream_discovery_up", "default/green") == 1 })
}
