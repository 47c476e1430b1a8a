package limits

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

// A settle of 6,000 against a limit of 1,000 makes all gateways refuse for as long as a single one would.
func TestFleetOverdraft(t *testing.T) {
	need.Long(t)
	policies := []struct {
		name, fields string
		retry        int // seconds, at a single gateway
	}{
		{name: "bucket", fields: "algorithm: token_bucket, cost: 10", retry: 250},
		{name: "free-bucket", fields: "algorithm: token_bucket, cost: 0", retry: 250},
		{name: "sliding", fields: "algorithm: sliding_window, cost: 10", retry: 50},
		{name: "free-sliding", fields: "algorithm: sliding_window, cost: 0", retry: 50},
	}
	config := strings.Replace(harness.FleetConfig, "respond: {body: ok}", "pool: up", 1)
	config += fmt.Sprintf("pools: [{name: up, endpoints: [{address: %q}]}]\npolicies:\n", harness.Serve(t, fixtures.Costly).Addr)
	for _, p := range policies {
		config += fmt.Sprintf("  - {name: %s, when: 'user == %[1]q', %s, limit: 1000, window: 50s, scope: cluster, settle: '6000'}\n",
			p.name, p.fields)
	}
	f := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin)
	for _, p := range policies {
		if resp, _ := harness.Fetch(t, "GET", f.Nodes[0].URL("/"), "", "X-User: "+p.name); resp.StatusCode != 200 {
			t.Fatalf("%s: the first request got %d", p.name, resp.StatusCode)
		}
		for i, w := range f.Nodes {
			harness.Eventually(t, 5*time.Second, fmt.Sprintf("%s: gateway %d knows of the overdraft", p.name, i), func() bool {
				_, body := w.Admin("POST", "/api/v1/explain", `{"url":"/","headers":{"x-user":"`+p.name+`"}}`)
				return harness.Number(body, `"retry_after_ms":\s*(\d+)`) > 0
			})
			resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-User: "+p.name)
			retry, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
			if resp.StatusCode != 429 || retry < p.retry-10 || retry > p.retry+65 { // Retry-After has up to a minute of jitter
				t.Errorf("%s: gateway %d answers %d with Retry-After %d, want 429 with about %d", p.name, i, resp.StatusCode, retry, p.retry)
			}
		}
	}
}
