package tests

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/analytics/outlook"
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

func (w *weir) forecasts(t *testing.T, query, want string) {
	t.Helper()
	var got string
	defer func() { t.Logf("%s: %s", query, got) }()
	eventually(t, 10*time.Second, want, func() bool {
		var report outlook.Report
		_, body := w.admin("GET", "/api/v1/forecast?"+query, "")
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
	f := startFleetOf(t, nil, fmt.Sprintf(forecastConfig, startRedis(t).addr), weirBin, weirBin)
	a, b := f.nodes[0], f.nodes[1]
	for _, w := range f.nodes {
		eventually(t, 10*time.Second, "the store", func() bool { return w.metric("weir_redis_up") == 1 })
		for range 5 {
			eventually(t, 10*time.Second, "a share of the quota", func() bool {
				return dial(t, w.addr("web")).ask("GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: acme\r\n\r\n").status == 200
			})
		}
		w.asTenant(t, "tiny", "/", 200)
	}
	for _, w := range f.nodes {
		w.forecasts(t, "policy=monthly", "acme 10/16,tiny 2/1000,")
		w.forecasts(t, "policy=exact&key=acme", " 10/500,")
		w.forecasts(t, "policy=here", "node-0 6/900,node-1 6/900,")
	}
	b.ctl(t, "forecast --limit 1", 0, "acme will probably run out on ", "rough estimate", "and 5 more")
	b.ctl(t, "forecast --key acme --json", 0, `-01T00:00:00+05:30"`, `"override": "tenant ==`)
	b.ctl(t, "forecast --route api", 0, "after its first full hour")
	b.ctl(t, "forecast --policy montly", 1, "the quotas are: monthly, exact, here")

	a.stop()
	b.stop()
	a.again().forecasts(t, "policy=monthly", "acme 10/16,tiny 2/1000,")
}

func TestQuotaAlertOutlivesACrash(t *testing.T) {
	t.Parallel()
	w := startWeir(t, alertsConfig+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {body: ok}}]
policies: [{name: monthly, algorithm: quota, dimensions: [tenant], limit: 1, window: month}]
alerts: {receivers: [{name: quiet, type: command, command: ["true"]}]}
`, nil)
	w.asTenant(t, "acme", "/", 200)
	eventually(t, 20*time.Second, "the alert", w.alertsShow("quota monthly: acme has run out"))
	eventually(t, 20*time.Second, "the saved key", func() bool {
		_, err := os.Stat(filepath.Join(w.dir, "data", "analytics.state"))
		return err == nil
	})
	w.kill()
	w.again().forecasts(t, "policy=monthly", "acmegw 1/1,") // the key, and the gateway that counts it
}
