package proxy

import (
	"net"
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

// TestPlainProbeBesideHTTP2 probes the HTTP/1 management port of a service that is reached over HTTP/2.
func TestPlainProbeBesideHTTP2(t *testing.T) {
	t.Parallel()
	var probes atomic.Int64
	management := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			probes.Add(1)
		}
	})
	_, port, _ := net.SplitHostPort(management.Addr)
	up := harness.ServeBoth(t, func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(r.Proto)) })
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: up, protocol: h2c, endpoints: [{address: "@up"}], health: {active: {path: /healthz, port: @port, scheme: http, interval: 50ms}}}
routes: [{name: all, pool: up}]
`, map[string]string{"up": up, "port": port})
	harness.Eventually(t, 10*time.Second, "four probes", func() bool { return probes.Load() > 3 })
	if resp, text := harness.Fetch(t, "GET", w.URL("/"), ""); text != "HTTP/2.0" {
		t.Errorf("a request got %d %q, want it served over HTTP/2", resp.StatusCode, text)
	}
}
