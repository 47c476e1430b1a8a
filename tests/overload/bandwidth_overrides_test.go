package overload

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/shaping/htb/htbtest"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

const goldLink = `total_download: 8MiB, total_upload: 8MiB, overrides: [{when: 'tenant == "gold"', name: gold, weight: 4, guarantee: 3MiB}]`

// withLink replaces the rates of the rule total.
func withLink(config, rates string) string {
	return strings.Replace(config, "download: 3MiB, total_download: 3MiB, guarantee: 1MiB", rates, 1)
}

func TestLongGuaranteeOnAFullLink(t *testing.T) {
	need.Long(t)
	const free = 200
	flows := []htbtest.Flow{{Guarantee: 3 * fixtures.Mib, Weight: 4, Ceiling: 8 * fixtures.Mib}}
	for range free {
		flows = append(flows, htbtest.Flow{Weight: 1, Ceiling: 8 * fixtures.Mib})
	}
	shares := htbtest.Shares(8*fixtures.Mib, flows)
	for scope, gateways := range map[string][]int{"local": {0}, "cluster": {0, 1, 2}} {
		t.Run(scope, func(t *testing.T) {
			f := startShapedFleetWith(t, strings.ReplaceAll(withLink(sharedShapingConfig, goldLink), "scope: cluster", "scope: "+scope))
			var downloads, uploads []*meter
			for i := range free {
				at := gateways[i*i%len(gateways)]
				downloads = append(downloads, f.download("/total", fmt.Sprint("down", i), at))
				uploads = append(uploads, f.upload("/total", fmt.Sprint("up", i), at))
			}
			time.Sleep(3 * time.Second)
			downloads = append([]*meter{f.download("/total", "gold", gateways...)}, downloads...)
			uploads = append([]*meter{f.upload("/total", "gold", gateways...)}, uploads...)

			from, to := time.Now().Add(4*time.Second), time.Now().Add(9*time.Second)
			time.Sleep(time.Until(to))
			for direction, meters := range map[string][]*meter{"download": downloads, "upload": uploads} {
				worst := 0.0
				for i, m := range meters {
					worst = max(worst, math.Abs(m.between(from, to)/shares[i]-1))
				}
				t.Logf("%s: gold is off by %s, and the worst flow by %s", direction, harness.Percent(meters[0].between(from, to)/shares[0]-1), harness.Percent(worst))
				if worst > 0.1 {
					t.Errorf("%s: a flow is off by %s", direction, harness.Percent(worst))
				}
			}
		})
	}
}

func TestOverridesCanBeSeen(t *testing.T) {
	t.Parallel()
	f := startShapedFleetWith(t, withLink(sharedShapingConfig,
		`total_download: 256KiB, overrides: [{when: 'tenant.startsWith("gold")', name: gold, guarantee: 256KiB}]`))
	w := f.Nodes[0]
	w.APIShows("POST", "explain", `{"url": "/total", "headers": {"X-Tenant": ["gold1"]}}`, 200, `"override": "gold"`)
	f.download("/total", "gold1", 0)
	f.download("/total", "gold2", 1)
	harness.Eventually(t, 30*time.Second, "the status says that the guarantees don't fit", func() bool {
		_, status := f.Nodes[2].Admin("GET", "/api/v1/status", "")
		return strings.Contains(status, "keep its bandwidth guarantees")
	})
	harness.Eventually(t, 10*time.Second, "the API and the metrics show the busy flow", func() bool {
		gold := (*f.downloadView(0, "total").Overrides)[0]
		return gold.Name == "gold" && gold.BusyFlows == 1 && gold.Rate > 0 &&
			w.Metric("weir_shaping_override_busy_flows") == 1 && w.Metric("weir_shaping_override_bytes_total") > 0
	})
}
