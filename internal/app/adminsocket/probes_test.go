package adminsocket

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/admin/server"
	"weir/internal/telemetry"
)

func TestProbeAddressDoesNotNameTenants(t *testing.T) {
	stats := telemetry.PermitStats{
		Pool:     "api",
		Tenants:  []telemetry.TenantWork{{Name: "acme", Share: 1, Permits: 2}},
		HashName: func(string) string { return "#123" },
	}
	hub := telemetry.NewHub()
	hub.SetSources(telemetry.Sources{Permits: func() []telemetry.PermitStats { return []telemetry.PermitStats{stats} }})
	options := server.Options{Log: slog.New(slog.DiscardHandler), Metrics: queueScrapes(hub.Handler())}
	s := &Socket{server: server.New(nil, options)}
	scrape := func(server *http.Server) string {
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), "GET", "http://127.0.0.1/metrics", nil)
		r.RemoteAddr = "127.0.0.1:1"
		server.Handler.ServeHTTP(w, r)
		return w.Body.String()
	}
	if got := scrape(s.server.HTTPServer()); !strings.Contains(got, `tenant="acme"`) {
		t.Errorf("the admin address doesn't name the tenant:\n%s", got)
	}
	if got := scrape(s.probeServer()); strings.Contains(got, "acme") || !strings.Contains(got, `tenant="#123"`) {
		t.Errorf("the probe address doesn't show the hash in place of the name:\n%s", got)
	}
}
