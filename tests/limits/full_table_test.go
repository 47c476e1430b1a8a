package limits

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestFullTableLocksNobodyOut sends over three times the made-up keys that fit, beside a policy for customers.
func TestFullTableLocksNobodyOut(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]string{"quota": "algorithm: quota, window: month", "bucket": "window: 240h"} {
		t.Run(name, func(t *testing.T) {
			w := harness.Start(t, strings.Replace(harness.Base, "name: test", "name: test, limiter_memory: 1MiB", 1)+fmt.Sprintf(`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}]
customers: [{name: acme, keys: [{sha256: "%x"}]}]
routes:
  - {name: paid, match: {path: /paid}, auth: {require: [key]}, respond: {body: ok}}
  - {name: open, respond: {body: ok}}
policies:
  - {name: visitors, routes: [open], dimensions: [user], limit: 100, %[2]s}
  - {name: customers, routes: [paid], dimensions: [customer], limit: 100, %[2]s}
`, sha256.Sum256([]byte("acme-key")), limit), nil)
			if n := passes(w, "", "heavy", 101); n != 100 {
				t.Fatalf("wrong count: %d of 100 pass", n)
			}
			c := harness.Dial(t, w.Addr("web"))
			for batch := range 350 {
				var requests strings.Builder
				for i := range 100 {
					fmt.Fprintf(&requests, "GET / HTTP/1.1\r\nHost: a\r\nX-User: %d\r\n\r\n", 100*batch+i)
				}
				harness.NoError(t, c.Send(requests.String()))
				for range 100 {
					if r := c.Read(10*time.Second, false); r.Status != 200 {
						t.Fatalf("a new client in batch %d gets %d", batch, r.Status)
					}
				}
			}
			if n := passes(w, "", "heavy", 1); n != 0 {
				t.Error("wrong count: a client at its limit passes")
			}
			resp, _ := harness.Fetch(t, "GET", w.URL("/paid"), "", "X-Api-Key: acme-key")
			const overflows = "weir_limiter_overflow_total"
			if resp.StatusCode != 200 || w.Metric(overflows, `"customers"`) > 0 || w.Metric(overflows, `"visitors"`) < 20_000 {
				t.Errorf("a customer gets %d, after %v overflows", resp.StatusCode, w.Metric(overflows))
			}
			harness.Eventually(t, 10*time.Second, "the status says what to set", w.StatusShows("raise node.limiter_memory to 2MiB"))
		})
	}
}
