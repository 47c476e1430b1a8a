package monitoring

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

	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

func TestFailingRoutesAreProblems(t *testing.T) {
	t.Parallel()
	var mended atomic.Bool
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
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
	w := harness.Start(t, fixtures.AlertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes:
  - {name: maintenance, match: {path: /maintenance}, respond: {status: 503}}
  - {name: http, match: {path: /http}, pool: api}
  - {name: web-head, match: {path: /web-head}, pool: api}
  - {name: web-2, match: {path: /web-2}, pool: api}
  - {name: web-5, match: {path: /web-5}, pool: api}
`, map[string]string{"up": up.Addr})
	round := func() {
		for _, route := range []string{"maintenance", "http", "web-head", "web-2", "web-5"} {
			harness.Fetch(t, "GET", w.URL("/"+route), "")
		}
	}
	for range 5 {
		round()
	}
	for route, failures := range map[string]float64{"maintenance": 0, "http": 5, "web-head": 5, "web-2": 5, "web-5": 0} {
		harness.Eventually(t, 10*time.Second, "the failures of "+route+" are counted", func() bool {
			return w.Metric("weir_http_failures_total", fmt.Sprintf("route=%q", route)) == failures
		})
		if failures > 0 {
			harness.Eventually(t, 10*time.Second, route+" has an alert", w.AlertsShow("route "+route+" failed 100%"))
		}
	}
	w.Ctl(t, "status", 0, "problem: Route http is failing", "problem: Route web-2 is failing")
	w.Ctl(t, "status --fail-on problem", 1, "Route http is failing")
	mended.Store(true)
	harness.Eventually(t, 20*time.Second, "the problems end", func() bool {
		round()
		return w.StatusShows("All is well")()
	})
	w.Ctl(t, "status --fail-on notice", 0, "All is well")
}

func TestRefusalsDoNotHideFailures(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	w := harness.Start(t, fixtures.AlertsConfig+`
listeners: [{name: web, address: "@web"}]
alerts: {after: 1s}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: api}]
policies: [{name: plan, limit: 5, window: 24h}]
`, map[string]string{"up": up.Addr})
	for range 150 {
		harness.Fetch(t, "GET", w.URL("/"), "")
	}
	harness.Eventually(t, 10*time.Second, "the route has an alert", w.AlertsShow("route all failed 100% of its last 5 requests"))
}

func TestBrokenKeyFileIsAProblem(t *testing.T) {
	t.Parallel()
	const keys = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`
	file := filepath.Join(t.TempDir(), "keys.json")
	harness.NoError(t, os.WriteFile(file, []byte(keys), 0o600))
	w := harness.Start(t, fixtures.AlertsConfig+fmt.Sprintf(`
listeners: [{name: web, address: "@web"}]
jwt: {jwks_file: %q, audience: api}
dimensions: [{name: user, from: "jwt:sub"}]
policies: [{name: each, dimensions: [user], limit: 5}]
routes: [{name: all, respond: {body: ok}}]
`, file), nil)
	harness.NoError(t, os.WriteFile(file, nil, 0o600))
	harness.Eventually(t, 15*time.Second, "the status names the file", w.StatusShows("jwt.jwks_file is not providing signing keys"))
	if w.Metric("weir_jwt_keys_stale") != 1 {
		t.Error("the metric does not show it")
	}
	harness.NoError(t, os.WriteFile(file, []byte(keys), 0o600))
	harness.Eventually(t, 15*time.Second, "the problem ends", w.StatusShows("All is well"))
}

func TestSilenceReachesAlertmanager(t *testing.T) {
	t.Parallel()
	pool := newFlakyPool(t)
	manager := servers.StartAlertmanager(t, "http://"+newAlertHook(t).Addr).Addr
	w := harness.Start(t, fixtures.AlertsConfig+pool.config+`
listeners: [{name: web, address: "@web"}]
alerts: {receivers: [{name: manager, type: alertmanager, url: "http://@manager"}]}
`, map[string]string{"manager": manager})
	pool.users = []*harness.Weir{w}
	becomes := func(state string) {
		t.Helper()
		pool.until("the alert is "+state, func() bool {
			_, list, err := harness.TryFetch(http.DefaultClient, "GET", "http://"+manager+"/api/v2/alerts", "")
			return err == nil && strings.Contains(list, `"state":"`+state+`"`)
		})
	}
	becomes("active")
	_, created := w.Admin("POST", "/api/v1/silences", `{"match": {"pool": "a*", "kind": "breaker_open"}, "for": "2h"}`)
	var silence struct{ ID string }
	harness.NoError(t, json.Unmarshal([]byte(created), &silence))
	becomes("suppressed")
	w.Ctl(t, "alerts unsilence "+silence.ID, 0)
	becomes("active")
}
