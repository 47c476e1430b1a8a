package overload

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// TestLongQueueKeepsItsRate keeps a policy's queue filled, and counts the requests that pass after a warm-up.
func TestLongQueueKeepsItsRate(t *testing.T) {
	need.Long(t)
	scopes := map[string]func(t *testing.T, policy string) []*harness.Weir{
		"local": func(t *testing.T, policy string) []*harness.Weir {
			return harness.StartFleet(t, 1, nil, "policies: ["+policy+"]").Nodes
		},
		"cluster": func(t *testing.T, policy string) []*harness.Weir {
			return harness.StartFleet(t, 2, nil, "policies: ["+policy+"]").Nodes
		},
		"strict": func(t *testing.T, policy string) []*harness.Weir {
			r := harness.StartRedis(t)
			return []*harness.Weir{harness.StartStrict(t, r, policy), harness.StartStrict(t, r, policy)}
		},
	}
	for scope, start := range scopes {
		for _, rate := range []int{9, 1000} {
			for algorithm, order := range map[string]string{"leaky_bucket": "fair", "token_bucket": "arrival"} {
				t.Run(fmt.Sprintf("%s/%d/%s", scope, rate, algorithm), func(t *testing.T) {
					const policy = "{name: vendor, scope: %s, algorithm: %s, limit: %d, action: queue, order: %s, max_wait: 3s}"
					got := queuedRate(t, start(t, fmt.Sprintf(policy, scope, algorithm, rate, order)), 4+rate/8)
					t.Logf("%.1f requests a second", got)
					if got < 0.9*float64(rate) || got > 1.06*float64(rate) {
						t.Errorf("%.1f requests a second pass, want about %d", got, rate)
					}
				})
			}
		}
	}
}

func TestLongQueueKeepsItsRateBesideTheLastRelease(t *testing.T) {
	need.Long(t)
	const policy = "policies: [{name: vendor, scope: cluster, algorithm: leaky_bucket, limit: 50, action: queue, max_wait: 3s}]"
	f := harness.StartFleetOf(t, nil, harness.FleetConfig+policy, harness.Bin, servers.LastRelease(t))
	if got := queuedRate(t, f.Nodes, 10); got < 45 || got > 53 {
		t.Errorf("%.1f requests a second pass, want about 50", got)
	}
}

// TestLongSharedQueueFigures records a table for `make bench-queues`: four quiet tenants share a vendor's rate with a flood.
func TestLongSharedQueueFigures(t *testing.T) {
	need.Long(t)
	const rate, settle, end = 50, 5 * time.Second, 20 * time.Second
	const config = `backpressure: {queue: {by: user}}
policies: [{name: vendor, scope: cluster, algorithm: leaky_bucket, limit: %d, burst: 100, action: queue, max_wait: 2s, order: %s}]`
	for _, order := range []string{"arrival", "fair"} {
		t.Run(order, func(t *testing.T) {
			steadily(t, func(r *trial) {
				var gateways []entrance
				for _, w := range harness.StartFleet(t, 3, nil, fmt.Sprintf(config, rate, order)).Nodes {
					gateways = append(gateways, entrance{addr: w.Addr("web")})
				}
				tenant := func(name string, rate float64) ask {
					return ask{who: name, fields: []string{"X-User: " + name}, rate: constantly(rate), to: gateways}
				}
				c := &crowd{patience: 5 * time.Second, asks: []ask{tenant("flood", 10*rate)}}
				quiet := numbered("quiet-", 4)
				for _, name := range quiet {
					c.asks = append(c.asks, tenant(name, 5))
				}
				r.load(c, end)

				used, got := c.goodput(settle, end)/rate, c.sent(settle, end, quiet...)
				r.row("A shared rate's queue", "`order` | the limit's rate in use | the other tenants' requests served | their median wait",
					"`"+order+"`", share(used), share(got.served()), whole(got.p50))
				r.expect(used >= 0.9 && used <= 1.06, "%s of the rate is in use, want about all", share(used))
				r.expect(order != "fair" || got.served() >= 0.95, "%s of the quiet tenants' requests are served, want 95 %%", share(got.served()))
			})
		})
	}
}

// A call of a critical request overtakes the queue, although its own route has no priority.
func TestFairQueueServesAnInheritedPriorityFirst(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Baggage")) })
	w := harness.Start(t, chainConfig+`service_calls: {listeners: [inner]}
policies: [{name: vendor, routes: [all], algorithm: leaky_bucket, limit: 2, burst: 20, action: queue, max_wait: 10s, order: fair}]
`, map[string]string{"up": up.Addr})
	_, baggage := harness.Fetch(t, "GET", w.URL("/pay"), "")
	const flood = 8
	var served atomic.Int64
	var all sync.WaitGroup
	defer all.Wait()
	for range flood {
		all.Go(func() {
			if resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/"), ""); err == nil && resp.StatusCode == 200 {
				served.Add(1)
			}
		})
	}
	harness.Eventually(t, 10*time.Second, "the queue moves", func() bool { return served.Load() >= 2 })
	w.APIShows("POST", "explain", `{"url": "/", "listener": "web"}`, 200, `"order": "fair"`)
	resp, _ := harness.Fetch(t, "GET", "http://"+w.Addr("inner")+"/", "", "Baggage: "+baggage)
	if before := served.Load(); resp.StatusCode != 200 || before == flood {
		t.Errorf("the call got %d after %d of %d other requests", resp.StatusCode, before, flood)
	}
}

// queuedRate returns the requests a second that the gateways serve, each to clients that never pause.
func queuedRate(t *testing.T, gateways []*harness.Weir, clients int) float64 {
	t.Helper()
	const warmUp, length = 2 * time.Second, 5 * time.Second
	var loads []*harness.Pacer
	for _, w := range gateways {
		p := &harness.Pacer{Addr: w.Addr("web"), Path: "/", Conns: clients}
		p.Connect(t)
		loads = append(loads, p)
	}
	from := time.Now().Add(warmUp)
	var all sync.WaitGroup
	for _, p := range loads {
		all.Go(func() { p.Run(warmUp + length) })
	}
	all.Wait()
	served := 0
	for _, p := range loads {
		for _, s := range harness.AdmittedShots(p) {
			if at := s.Received.Sub(from); at >= 0 && at < length {
				served++
			}
		}
	}
	return float64(served) / length.Seconds()
}
