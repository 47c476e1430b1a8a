package overload

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

const floodedSite = harness.Base + `
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: %s}}]
routes: [{name: all, pool: up, hold: headers}]
backpressure: {concurrency: {algorithm: %s}, queue: {by: tenant}}
`

// TestLongFloodedSites floods a server with 8 workers at three times its capacity. A quiet client asks for pages and static
// files on the same route.
func TestLongFloodedSites(t *testing.T) {
	need.Long(t)
	const floodFrom, settled, end = 8 * time.Second, 20 * time.Second, 35 * time.Second
	for name, start := range map[string]func(testing.TB, int) string{"puma": servers.StartPuma, "php-fpm": servers.StartPHPSite} {
		for algorithm, size := range map[string]string{"fixed": "8", "gradient": "auto"} {
			if name == "puma" && algorithm == "gradient" { // backpressure.md says why it is blind there.
				continue
			}
			t.Run(name+"-"+algorithm, func(t *testing.T) {
				t.Parallel()
				w := harness.StartAs(t, fmt.Sprintf(floodedSite, size, algorithm), map[string]string{"up": start(t, 8)}, harness.Bin)
				c := &crowd{addr: w.Addr("web"), patience: 2 * time.Second}
				c.asks = []ask{
					{who: "pages", path: "/products", fields: append(sleepFor(0.1), "X-Tenant: quiet"), rate: stepAt(0, 0, 10)},
					{who: "files", path: "/static/app.css", fields: []string{"X-Tenant: quiet"}, rate: stepAt(0, 0, 20)},
					{who: "flood", path: "/search", fields: append(sleepFor(0.1), "X-Tenant: noisy"), rate: stepAt(floodFrom, 0, 240)},
				}
				c.run(end)
				for _, who := range []string{"pages", "files"} {
					got := c.sent(settled, end, who)
					t.Logf("%s: %s served, with a p95 of %s", who, share(got.served()), whole(got.p95))
					if got.served() < 0.95 {
						t.Errorf("the quiet client's %s: want 95%% served; the others got %s", who, got.seen())
					}
				}
			})
		}
	}
}
