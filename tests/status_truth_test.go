package tests

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/servers"
)

func (w *weir) statusShows(text string) func() bool {
	return func() bool {
		_, status := w.admin("GET", "/api/v1/status", "")
		return strings.Contains(status, text)
	}
}

func TestFailingRoutesAreProblems(t *testing.T) {
	t.Parallel()
	var mended atomic.Bool
	up := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case mended.Load():
		case r.URL.Path == "/http":
			w.WriteHeader(http.StatusInternalServerError)
		case r.URL.Path == "/web-head":
			w.Header().Set("Content-Type", "application/grpc-web+proto")
			w.Header().Set("Grpc-Status", "13")
		default: // the path ends in the status
			w.Header().Set("Content-Type", "application/grpc-web+proto")
			io.WriteString(w, "\x00\x00\x00\x00\x01x")
			w.(http.Flusher).Flush()
			io.WriteString(w, "\x80\x00\x00\x00\x0fgrpc-status:"+r.URL.Path[len(r.URL.Path)-1:]+"\r\n")
		}
	})
	w := startWeir(t, alertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes:
  - {name: maintenance, match: {path: /maintenance}, respond: {status: 503}}
  - {name: http, match: {path: /http}, pool: api}
  - {name: web-head, match: {path: /web-head}, pool: api}
  - {name: web-2, match: {path: /web-2}, pool: api}
  - {name: web-5, match: {path: /web-5}, pool: api}
`, map[string]string{"up": up.addr})
	round := func() {
		for _, route := range []string{"maintenance", "http", "web-head", "web-2", "web-5"} {
			fetch(t, "GET", w.url("/"+route), "")
		}
	}
	for range 5 {
		round()
	}
	for route, failures := range map[string]float64{"maintenance": 0, "http": 5, "web-head": 5, "web-2": 5, "web-5": 0} {
		eventually(t, 10*time.Second, "the failures of "+route+" are counted", func() bool {
			return w.metric("weir_http_failures_total", fmt.Sprintf("route=%q", route)) == failures
		})
		if failures > 0 {
			eventually(t, 10*time.Second, route+" has an alert", w.alertsShow("route "+route+" failed 100%"))
		}
	}
	w.ctl(t, "status", 0, "problem: Route http is failing", "problem: Route web-2 is failing")
	w.ctl(t, "status --fail-on problem", 1, "Route http is failing")
	mended.Store(true)
	eventually(t, 20*time.Second, "the problems end", func() bool {
		round()
		return w.statusShows("All is well")()
	})
	w.ctl(t, "status --fail-on notice", 0, "All is well")
}

func TestRefusalsDoNotHideFailures(t *testing.T) {
	t.Parallel()
	up := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	w := startWeir(t, alertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: api}]
policies: [{name: plan, limit: 5, window: 24h}]
`, map[string]string{"up": up.addr})
	for range 150 {
		fetch(t, "GET", w.url("/"), "")
	}
	eventually(t, 10*time.Second, "the route has an alert", w.alertsShow("route all failed 100% of its last 5 requests"))
}

func TestBrokenKeyFileIsAProblem(t *testing.T) {
	t.Parallel()
	const keys = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	file := filepath.Join(t.TempDir(), "keys.json")
	noError(t, os.WriteFile(file, []byte(keys), 0o600))
	w := startWeir(t, alertsConfig+fmt.Sprintf(`
listeners: [{name: web, address: "@web"}]
jwt: {jwks_file: %q, audience: api}
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: each, dimensions: [user], limit: 5}]
routes: [{name: all, respond: {body: ok}}]
`, file), nil)
	noError(t, os.WriteFile(file, nil, 0o600))
	eventually(t, 15*time.Second, "the status names the file", w.statusShows("jwt.jwks_file is not providing signing keys"))
	if w.metric("weir_jwt_keys_stale") != 1 {
		t.Error("the metric does not show it")
	}
	noError(t, os.WriteFile(file, []byte(keys), 0o600))
	eventually(t, 15*time.Second, "the problem ends", w.statusShows("All is well"))
}

func TestSilenceReachesAlertmanager(t *testing.T) {
	t.Parallel()
	pool := newFlakyPool(t)
	manager := servers.StartAlertmanager(t, "http://"+newAlertHook(t).addr).Addr
	w := startWeir(t, alertsConfig+pool.config+`
listeners: [{name: web, address: "@web"}]
alerts: {receivers: [{name: manager, type: alertmanager, url: "http://@manager"}]}
`, map[string]string{"manager": manager})
	pool.users = []*weir{w}
	becomes := func(state string) {
		t.Helper()
		pool.until("the alert is "+state, func() bool {
			_, list, err := tryFetch(http.DefaultClient, "GET", "http://"+manager+"/api/v2/alerts", "")
			return err == nil && strings.Contains(list, `"state":"`+state+`"`)
		})
	}
	becomes("active")
	_, created := w.admin("POST", "/api/v1/silences", `{"match": {"pool": "a*", "kind": "breaker_open"}, "for": "2h"}`)
	var silence struct{ ID string }
	noError(t, json.Unmarshal([]byte(created), &silence))
	becomes("suppressed")
	w.ctl(t, "alerts unsilence "+silence.ID, 0)
	becomes("active")
}
