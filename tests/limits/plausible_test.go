package limits

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

func TestEverydayProxying(t *testing.T) {
	t.Parallel()
	var renders atomic.Int64
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Got-Id", r.Header.Get("X-Request-Id"))
		if strings.HasSuffix(r.URL.Path, "/missing") {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, renders.Add(1))
	})
	page := filepath.Join(t.TempDir(), "page.html")
	harness.NoError(t, os.WriteFile(page, []byte("soon"), 0o600))
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "query:user"}]
pools: [{name: app, endpoints: [{address: "@up"}]}]
routes:
  - {name: page, match: {path: /page}, respond: {file: "@page"}}
  - name: personal
    match: {path: /personal}
    pool: app
    cache: {enabled: true, ttl: 1d}
    rewrite: {query: {remove: [user]}}
    request: {set: [{name: X-User, value: "${user}"}]}
  - name: all
    pool: app
    cache: {enabled: true, ttl: 1d}
    rewrite: {query: {remove: [fbclid]}}
    response: {set: [{name: Cache-Control, value: "public, max-age=600, immutable"}, {name: X-Request-Id, value: "${request_id}"}]}
`, map[string]string{"up": up.Addr, "page": page})
	expect := func(path, header, want string) {
		t.Helper()
		if resp, _ := harness.Fetch(t, "GET", w.URL(path), ""); !strings.HasSuffix(resp.Header.Get(header), want) {
			t.Errorf("GET %s has %s: %s, want %s", path, header, resp.Header.Get(header), want)
		}
	}
	body := func(path string) string {
		_, body := harness.Fetch(t, "GET", w.URL(path), "")
		return body
	}
	expect("/page", "Content-Type", "text/html; charset=utf-8")
	expect("/a", "Cache-Control", "max-age=600, immutable")
	expect("/missing", "Cache-Control", "public, max-age=10")
	expect("/missing", "Cache-Control", "public, max-age=10")
	if resp, _ := harness.Fetch(t, "GET", w.URL("/missing"), ""); strings.Contains(resp.Header.Get("Cache-Status"), "ttl=86") {
		t.Errorf("a 404 is cached for a day: %s", resp.Header.Get("Cache-Status"))
	}
	if resp, _ := harness.Fetch(t, "GET", w.URL("/id"), ""); resp.Header.Get("X-Request-Id") != resp.Header.Get("X-Got-Id") {
		t.Errorf("the client and the server get different IDs: %v", resp.Header)
	}
	if body("/personal?user=ann") == body("/personal?user=bob") {
		t.Error("two users share a response, although the server learns the removed parameter from a header")
	}
	for _, purged := range []string{"/news/grün?fbclid=3", "/news/*"} {
		first := body("/news/gr%C3%BCn?fbclid=1")
		if second := body("/news/gr%C3%BCn?fbclid=2"); second != first {
			t.Errorf("a removed parameter splits the cache: got %s and %s", first, second)
		}
		w.Ctl(t, "purge --url "+w.URL(purged), 0)
		if body("/news/gr%C3%BCn") == first {
			t.Errorf("the page is still cached after a purge of %s", purged)
		}
	}
}

func TestFullIPv6AddressNamesItsKey(t *testing.T) {
	t.Parallel()
	const address = "2001:db8:1:2:a1b2:c3d4:e5f6:7"
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
trusted_proxies: [127.0.0.1]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: each, dimensions: [ip], limit: 1, window: 1h, penalty: {for: 1h}}]
`, nil)
	expect := func(want int) {
		t.Helper()
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Forwarded-For: "+address); resp.StatusCode != want {
			t.Fatalf("got %d, want %d", resp.StatusCode, want)
		}
	}
	expect(200)
	expect(429)
	w.APIShows("GET", "metrics?key="+address, "", 200, `"key": "2001:db8:1:2::"`)
	w.Ctl(t, "penalties --search "+address, 0, "2001:db8:1:2::")
	w.Ctl(t, "penalties lift "+address, 0)
	expect(200)
	w.APIShows("DELETE", "keys/"+address, "", 200, `"buckets": 1`)
	expect(200)
}

func TestProbesOnAManagementPort(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	management := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	_, port, _ := net.SplitHostPort(management.Addr)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@up"}], health: {active: {path: /ready, port: `+port+`}}}]
routes: [{name: all, pool: app}]
`, map[string]string{"up": up.Addr})
	harness.Eventually(t, 10*time.Second, "the endpoint is unhealthy", func() bool { return w.Metric("weir_upstream_healthy") == 0 })
	if up.Hits.Load() != 0 {
		t.Errorf("%d probes went to the endpoint's own port", up.Hits.Load())
	}
}

// TestPoolAlertsInPrometheus runs the shipped rules without their waiting times.
func TestPoolAlertsInPrometheus(t *testing.T) {
	t.Parallel()
	prometheus := need.Program(t, "prometheus")
	up := harness.Serve(t, fixtures.AnswerAfterWork)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: dead, endpoints: [{address: "@dead"}]}
  - {name: empty, endpoints: [{address: "nothing.invalid:80"}]}
  - {name: fine, endpoints: [{address: "@up"}]}
  - {name: slow, endpoints: [{address: "@up"}]}
routes:
  - {name: dead, match: {path: /dead}, pool: dead}
  - {name: empty, match: {path: /empty}, pool: empty}
  - {name: fine, match: {path: /fine}, pool: fine}
  - {name: slow, match: {path: /slow}, pool: slow}
`, map[string]string{"up": up.Addr, "dead": harness.FreeAddr(t)})
	rules, err := filepath.Abs("../deploy/prometheus/rules.yml")
	harness.NoError(t, err)
	term, address := harness.Terminal{T: t, Dir: t.TempDir()}, harness.FreeAddr(t)
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "prometheus.yml"), []byte(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs: [{job_name: weir, static_configs: [{targets: ["`+w.Addr("admin")+`"]}]}]
`), 0o600))
	term.Run("sed -E '/^ +(for|interval): /d' "+rules+" >rules.yml", 0)
	term.Start(prometheus+" --config.file prometheus.yml --storage.tsdb.path data --web.listen-address "+address, "ready to receive")
	query := func(expression string) string {
		_, body, _ := harness.TryFetch(harness.PlainClient, "GET", "http://"+address+"/api/v1/query?query="+url.QueryEscape(expression), "")
		return body
	}
	fires := func(alert, pool string) bool {
		return strings.Contains(query(fmt.Sprintf(`ALERTS{alertname=%q,pool=%q}`, alert, pool)), "firing")
	}
	harness.Eventually(t, time.Minute, "the alerts fire", func() bool {
		harness.Fetch(t, "GET", w.URL("/fine"), "", "X-Work: 1100ms")
		harness.Fetch(t, "GET", w.URL("/slow"), "", "X-Work: 2600ms")
		for range 10 {
			harness.Fetch(t, "GET", w.URL("/dead"), "")
		}
		isMeasured := strings.Contains(query(`pool:weir_upstream_duration_seconds:p99_3m{pool="fine"} > 2`), "value")
		return isMeasured && fires("WeirPoolDown", "dead") && fires("WeirPoolDown", "empty") && fires("WeirPoolSlow", "slow")
	})
	if fires("WeirPoolSlow", "fine") || fires("WeirPoolDown", "fine") {
		t.Errorf("an alert fires for a pool that responds in 1.1 s: %s", query(`ALERTS{pool="fine"}`))
	}
}
