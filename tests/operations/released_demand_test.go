package operations

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/tests/harness"
)

// openReleasedDemand starts a gateway on two days of a pool's demand, and on a posted failure_threshold that equals the default.
// peak is the release's own forecast for the next day's second hour.
func openReleasedDemand(t *testing.T, release string, peak float64) {
	const config = `
node: {name: demand, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
`
	data := t.TempDir()
	harness.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join("testdata", "released", release, "demand"))))
	w := harness.StartAs(t, config+harness.ReadPage(t, "testdata/released/demand.yaml"), map[string]string{"data": data}, harness.OnReplayClock(t))
	harness.CloseInterval(w)
	if got := w.Metric("weir_pool_demand_forecast"); math.Abs(got-peak) > 0.01 {
		t.Errorf("the forecast is %v, want %v", got, peak)
	}

	expectAutomatic := func(when string, want bool) {
		t.Helper()
		_, body := w.Admin("GET", "/api/v1/backpressure", "")
		if got := strings.Contains(body, `circuit_breaker.failure_threshold"`); got != want {
			t.Errorf("%s, x-auto lists failure_threshold: got %v, want %v\n%s", when, got, want, body)
		}
	}
	w.APIShows("GET", "backpressure", "", 200, `"failure_threshold": 10`)
	expectAutomatic("with the stored change", false)
	w.API("POST", "/api/v1/backpressure", `{"circuit_breaker": {}}`, 200)
	expectAutomatic("after a post without it", true)
}
