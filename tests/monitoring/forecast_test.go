package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/monitor/analytics/outlook"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

const forecastConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: tenant, from: "header:x-tenant", public: true}, {name: token, from: "header:x-tenant", secret: true}]
routes: [{name: api, respond: {body: ok}}]
redis: {addresses: [%q], timeout: 2s}
policies:
  - {name: monthly, algorithm: quota, dimensions: [tenant], limit: 1000, window: month, timezone: Asia/Kolkata, scope: cluster,
     overrides: [{when: 'tenant == "acme"', limit: 16}]}
  - {name: exact, algorithm: quota, dimensions: [token], limit: 500, window: month, scope: strict}
  - {name: here, algorithm: quota, limit: 900, window: month, scope: local}
`

func forecasts(w *harness.Weir, t *testing.T, query, want string) {
	t.Helper()
	var got string
	defer func() { t.Logf("%s: %s", query, got) }()
	harness.Eventually(t, 10*time.Second, want, func() bool {
		var report outlook.Report
		_, body := w.Admin("GET", "/api/v1/forecast?"+query, "")
		_ = json.Unmarshal([]byte(body), &report)
		got = ""
		for _, q := range report.Quotas {
			got += fmt.Sprintf("%.4s%s %d/%d,", strings.Split(q.Key, "#")[0], q.Node, q.Used, q.Limit)
		}
		return got == want
	})
}

func TestForecastsOfAFleet(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, fmt.Sprintf(forecastConfig, harness.StartRedis(t).Addr), harness.Bin, harness.Bin)
	a, b := f.Nodes[0], f.Nodes[1]
	for _, w := range f.Nodes {
		harness.Eventually(t, 10*time.Second, "the store", func() bool { return w.Metric("weir_redis_up") == 1 })
		for range 5 {
			harness.Eventually(t, 10*time.Second, "a share of the quota", func() bool {
				return harness.Dial(t, w.Addr("web")).Ask("GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: acme\r\n\r\n").Status == 200
			})
		}
		w.AsTenant(t, "tiny", "/", 200)
	}
	for _, w := range f.Nodes {
		forecasts(w, t, "policy=monthly", "acme 10/16,tiny 2/1000,")
		forecasts(w, t, "policy=exact&key=acme", " 10/500,")
		forecasts(w, t, "policy=here", "node-0 6/900,node-1 6/900,")
	}
	b.Ctl(t, "forecast --limit 1", 0, "acme will probably run out on ", "rough estimate", "and 5 more")
	b.Ctl(t, "forecast --key acme --json", 0, `-01T00:00:00+05:30"`, `"override": "tenant ==`)
	b.Ctl(t, "forecast --route api", 0, "after its first full hour")
	b.Ctl(t, "forecast --policy montly", 1, "the quotas are: monthly, exact, here")

	a.Stop()
	b.Stop()
	forecasts(a.Again(), t, "policy=monthly", "acme 10/16,tiny 2/1000,")
}

func TestQuotaAlertOutlivesACrash(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fixtures.AlertsConfig+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {body: ok}}]
policies: [{name: monthly, algorithm: quota, dimensions: [tenant], limit: 1, window: month}]
alerts: {receivers: [{name: quiet, type: command, command: ["true"]}]}
`, nil)
	w.AsTenant(t, "acme", "/", 200)
	harness.Eventually(t, 20*time.Second, "the alert", w.AlertsShow("quota monthly: acme has run out"))
	harness.Eventually(t, 20*time.Second, "the saved key", func() bool {
		_, err := os.Stat(filepath.Join(w.Dir, "data", "analytics.state"))
		return err == nil
	})
	w.Kill()
	forecasts(w.Again(), t, "policy=monthly", "acmegw 1/1,") // the key, and the gateway that counts it
}
