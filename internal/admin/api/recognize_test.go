package api

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func addressOf(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return server.URL
}

// unmarked answers every path without AdminHeader.
func unmarked(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestOnlyAGatewayCanReportSuccess(t *testing.T) {
	current := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(AdminHeader, "1")
		_, _ = io.WriteString(w, "{}")
	}
	gateway := addressOf(t, current)
	redirect := func(status int, keepsPath bool) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			target := gateway + "/"
			if keepsPath {
				target = gateway + r.URL.Path
			}
			http.Redirect(w, r, target, status)
		}
	}
	for name, c := range map[string]struct {
		server    http.HandlerFunc
		isGateway bool
	}{
		"this version":            {current, true},
		"a redirect that repeats": {redirect(308, true), true},

		"JSON for every path":      {unmarked(200, `{"ok":true}`), false},
		"an application's own 404": {unmarked(404, `{"detail":"Not Found"}`), false},
		"404 for every path":       {http.NotFound, false},
		"a redirect that reads":    {redirect(301, true), false},
		"a redirect elsewhere":     {redirect(307, false), false},
	} {
		_, err := DeleteCustomer.Call(t.Context(), &Client{Address: addressOf(t, c.server)}, CustomerPath{Name: "acme"})
		refusal, refused := errors.AsType[*StatusError](err)
		isForeign := refused && refusal.Foreign && !HasStatus(err, refusal.Status)
		if c.isGateway && err != nil || !c.isGateway && !isForeign {
			t.Errorf("%s: %v", name, err)
		}
	}
}
