package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestProbeHostAndHeaders checks every kind of probe against a server that knows only one virtual host.
func TestProbeHostAndHeaders(t *testing.T) {
	app := func(w http.ResponseWriter, r *http.Request) {
		got := fmt.Sprint(r.Host, r.Header["X-Probe"], r.Header["User-Agent"])
		if got != "app.test:81[a ${b}] [mine]" || r.TLS != nil && r.TLS.ServerName != "sni.test" {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		io.WriteString(w, "\x00\x00\x00\x00\x02\x08\x01") //nolint:errcheck // the probe tells
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}
	secure := httptest.NewUnstartedServer(http.HandlerFunc(app))
	secure.EnableHTTP2 = true
	secure.StartTLS()
	t.Cleanup(secure.Close)
	f := func(protocol, address, probe string) {
		t.Helper()
		g := newGateway(t, fmt.Sprintf(`pools: [{name: api, protocol: %s, endpoints: [{address: '%s'}], health: {active: {%s, host: 'app.test:81',
  headers: [{name: x-probe, value: a}, {name: X-Probe, value: '$${b}'}, {name: user-agent, value: mine}]}}}]`, protocol, address, probe))
		pool := g.Snapshot().pools[0]
		for u := range pool.upstreams {
			if err := pool.probeEndpoint(context.Background(), u.endpoint); err != nil {
				t.Errorf("%s, %s: %v", protocol, probe, err)
			}
		}
	}
	const tls = ", tls: {enabled: true, insecure_skip_verify: true, server_name: sni.test}"
	f("http1", endpoint(t, "http1", app), "path: /up")
	f("http1"+tls, secure.Listener.Addr().String(), "path: /up")
	for _, probe := range []string{"path: /up", "grpc: {}"} {
		f("h2c", endpoint(t, "h2c", app), probe)
		f("h2"+tls, secure.Listener.Addr().String(), probe)
	}
}
