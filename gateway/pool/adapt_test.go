package pool

import (
	"log/slog"
	"testing"
	"time"

	"weir/balancer"
	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
)

// TestAdaptiveComesBack checks that the whole limit is back soon after the trouble, with traffic or without.
func TestAdaptiveComesBack(t *testing.T) {
	f := func(trouble balancer.Outcome, latency time.Duration, requestsAfter, seconds int) {
		t.Helper()
		const yaml = `pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: all, pool: api}]
policies: [{name: first, algorithm: adaptive, limit: 10}, {name: second, algorithm: adaptive, limit: 10}]
`
		r, g := newRig(t, yaml), policy.NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), nil)
		defer g.Close()
		s, err := g.Compile(parse(t, yaml), r.rules)
		if err != nil {
			t.Fatal(err)
		}
		s.ForRoute("all", r.pool)
		g.Install(s)()
		at := mono.Now().Add(time.Hour)
		run := func(seconds, requests int, o balancer.Outcome, d time.Duration) float64 {
			for range 2 * seconds {
				for range requests {
					l, _ := r.pool.balancer.Lease(0, nil, at)
					l.Report(o, d, at)
					l.Done(at)
				}
				at = at.Add(500 * ms)
				g.Tick(at, 0)
			}
			return s.Stats()[1].Factor
		}
		const quick = 50 * time.Millisecond
		run(5, 5, balancer.Success, quick)
		during := run(30, 5, trouble, latency)
		if after := run(seconds, requestsAfter, balancer.Success, quick); during > 0.3 || after != 1 {
			t.Errorf("factor %v in trouble, %v after %d s", during, after, seconds)
		}
	}
	f(balancer.Success, 3*time.Second, 5, 6)
	f(balancer.Success, 3*time.Second, 0, 12)
	f(balancer.Late, 30*time.Second, 1, 6)
	f(balancer.Failure, time.Millisecond, 5, 6)
	f(balancer.Unreachable, time.Millisecond, 5, 7)
	f(balancer.Unreachable, time.Millisecond, 0, 8)
}
