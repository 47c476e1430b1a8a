package tests

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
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
	config := strings.Replace(fleetConfig, "respond: {body: ok}", "pool: up", 1)
	config += fmt.Sprintf("pools: [{name: up, endpoints: [{address: %q}]}]\npolicies:\n", serve(t, costly).addr)
	for _, p := range policies {
		config += fmt.Sprintf("  - {name: %s, when: 'user == %[1]q', %s, limit: 1000, window: 50s, scope: cluster, settle: '6000'}\n",
			p.name, p.fields)
	}
	f := startFleetOf(t, nil, config, weirBin, weirBin, weirBin)
	for _, p := range policies {
		if resp, _ := fetch(t, "GET", f.nodes[0].url("/"), "", "X-User: "+p.name); resp.StatusCode != 200 {
			t.Fatalf("%s: the first request got %d", p.name, resp.StatusCode)
		}
		for i, w := range f.nodes {
			eventually(t, 5*time.Second, fmt.Sprintf("%s: gateway %d knows of the overdraft", p.name, i), func() bool {
				_, body := w.admin("POST", "/api/v1/explain", `{"url":"/","headers":{"x-user":"`+p.name+`"}}`)
				return number(body, `"retry_after_ms":\s*(\d+)`) > 0
			})
			resp, _ := fetch(t, "GET", w.url("/"), "", "X-User: "+p.name)
			retry, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
			if resp.StatusCode != 429 || retry < p.retry-10 || retry > p.retry+65 { // Retry-After has up to a minute of jitter
				t.Errorf("%s: gateway %d answers %d with Retry-After %d, want 429 with about %d", p.name, i, resp.StatusCode, retry, p.retry)
			}
		}
	}
}
