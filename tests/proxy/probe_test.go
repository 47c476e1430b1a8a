package proxy

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestSlowProbe checks that an endpoint stays in use whose health check takes over a second and needs a Host.
func TestSlowProbe(t *testing.T) {
	t.Parallel()
	var probes atomic.Int64
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			return
		}
		probes.Add(1)
		time.Sleep(1100 * time.Millisecond)
		if r.Host != "app.test" {
			w.WriteHeader(404)
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], health: {active: {path: /healthz, host: app.test, interval: 50ms}}}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": up.Addr})
	harness.Eventually(t, 10*time.Second, "the first probe has ended", func() bool { return probes.Load() > 1 })
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 200 {
		t.Errorf("%d %s", resp.StatusCode, harness.ReasonOf(resp))
	}
}
