package overload

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

// The pool serves 40 requests a second. The 24 normal ones fit, so only the low ones may be shed.
func TestNormalRequestsThatFitAreNotShed(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string]func(*testing.T) []string{
		"alone":        func(*testing.T) []string { return nil },
		"shared":       func(*testing.T) []string { return []string{harness.Bin} },
		"beside 0.9.0": func(t *testing.T) []string { return []string{servers.LastRelease(t)} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			binaries := append(peers(t), harness.Bin)
			scope := "cluster"
			if len(binaries) == 1 {
				scope = "local"
			}
			up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(200 * time.Millisecond) })
			route := `pool: up, priority: {from: "header:x-priority", default: normal}`
			f := harness.StartFleetOf(t, nil, strings.Replace(harness.FleetConfig, "respond: {body: ok}", route, 1)+`
pools: [{name: up, endpoints: [{address: "`+up.Addr+`"}], connections: {max: 8, scope: `+scope+`}}]
backpressure: {load_shedding: {}, signals: {cpu: off, queue_delay: 500ms}}
`, binaries...)
			url := f.Nodes[len(binaries)-1].URL("/")

			var normal, low int64
			var both sync.WaitGroup
			both.Go(func() { normal = countRefused(url, "normal", 24) })
			both.Go(func() { low = countRefused(url, "low", 60) })
			both.Wait()
			if normal > 3 || low < 100 {
				t.Errorf("%d normal and %d low requests got 503, want at most 3 and at least 100", normal, low)
			}
		})
	}
}

// countRefused sends requests of a priority for seven seconds, and returns how many got 503.
func countRefused(url, priority string, rate int) int64 {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	var refused atomic.Int64
	var running sync.WaitGroup
	tick := time.Tick(time.Second / time.Duration(rate))
	for range 7 * rate {
		<-tick
		running.Go(func() {
			resp, _, err := harness.TryFetch(client, "GET", url, "", "X-Priority: "+priority)
			if err == nil && resp.StatusCode == http.StatusServiceUnavailable {
				refused.Add(1)
			}
		})
	}
	running.Wait()
	return refused.Load()
}
