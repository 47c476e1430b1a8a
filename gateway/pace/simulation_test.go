package pace

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/need"
)

const (
	perFlow   = "scope: cluster, download: 1MiB"
	withTotal = "scope: cluster, download: 6MiB, total_download: 6MiB, guarantee: 1MiB"
)

// situations must hold in a fleet of any size.
var situations = []struct {
	name, rule string
	test       func(w *world)
}{
	{"one connection here and seven elsewhere", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}})
		for i := range 7 {
			w.start(client{tenant: "a", at: []int{len(w.gateways) - 1 - i%2%len(w.gateways)}})
		}
		w.expect(2*time.Second, rates{"a": mib})
	}},
	{"low rate", "scope: cluster, download: 64KiB", func(w *world) {
		w.everywhere("a")
		w.expect(5*time.Second, rates{"a": 64 * kib})
	}},
	{"high rate", "scope: cluster, download: 100MiB", func(w *world) {
		w.everywhere("a")
		w.expect(2*time.Second, rates{"a": 100 * mib})
	}},
	{"a flow spreads", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}})
		w.expect(2*time.Second, rates{"a": mib})
		w.everywhere("a")
		w.expect(2*time.Second, rates{"a": mib})
	}},
	{"a flow moves", perFlow, func(w *world) {
		for i := range 3 {
			stop := w.start(client{tenant: "a", at: []int{i % len(w.gateways)}})
			w.expect(time.Second, rates{"a": mib})
			stop()
		}
	}},
	{"short files in turn", perFlow, func(w *world) {
		for _, size := range []int{10 * kib, 100 * kib, 500 * kib} {
			w.start(client{tenant: fmt.Sprint(size), at: w.all(), size: size, pause: time.Millisecond})
		}
		w.expect(10*time.Second, rates{"10240": mib, "102400": mib, "512000": mib})
	}},
	{"short files at all gateways at once", perFlow, func(w *world) {
		for i := range w.gateways {
			w.start(client{tenant: "a", at: []int{i}, size: 10 * kib, pause: time.Millisecond})
		}
		w.expect(3*time.Second, rates{"a": mib})
	}},
	{"a large burst is spent once", perFlow + ", burst: 10MiB", func(w *world) {
		w.start(client{tenant: "a", at: []int{0}})
		w.expect(time.Second, rates{"a": mib})
		w.everywhere("a")
		w.expect(3*time.Second, rates{"a": mib})
	}},
	{"a gateway stalls for half a second", perFlow, func(w *world) {
		w.everywhere("a")
		time.Sleep(2 * time.Second)
		w.gateways[0].frozen.Store(true)
		time.Sleep(500 * time.Millisecond)
		w.gateways[0].frozen.Store(false)
		w.expect(2*time.Second, rates{"a": mib})
	}},
	{"slow reader", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}, speed: 100 * kib})
		w.start(client{tenant: "a", at: []int{len(w.gateways) - 1}})
		w.expect(3*time.Second, rates{"a": mib})
	}},
	{"total, one flow everywhere and one at one gateway", withTotal, func(w *world) {
		w.everywhere("a")
		stop := w.start(client{tenant: "b", at: []int{0}})
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib, "": 6 * mib})
		stop()
		w.expect(2*time.Second, rates{"a": 6 * mib})
	}},
	{"total, the guarantee", withTotal, func(w *world) {
		for i := range 5 {
			w.everywhere(fmt.Sprint(i))
		}
		w.expect(2*time.Second, rates{"": 6 * mib})
		w.start(client{tenant: "b", at: []int{0}})
		w.expect(2*time.Second, rates{"0": mib, "b": mib, "": 6 * mib})
	}},
	{"total, short files and a slow reader", withTotal, func(w *world) {
		w.start(client{tenant: "long", at: []int{0}})
		w.start(client{tenant: "short", at: w.all(), size: 200 * kib})
		w.start(client{tenant: "slow", at: []int{len(w.gateways) - 1}, speed: mib})
		w.expect(15*time.Second, rates{"long": 2.5 * mib, "short": 2.5 * mib, "slow": mib, "": 6 * mib})
	}},
	{"total, a new key for each file", withTotal, func(w *world) {
		for i := range 100 {
			w.start(client{tenant: "many", at: []int{i * i % len(w.gateways)}, size: 4 * kib, pause: time.Millisecond, fresh: true})
		}
		w.expect(3*time.Second, rates{"": 6 * mib})
	}},
	{"total, a gateway is killed or paused", withTotal, func(w *world) {
		w.everywhere("a")
		w.start(client{tenant: "b", at: []int{0}})
		time.Sleep(2 * time.Second)
		last := w.gateways[len(w.gateways)-1]
		last.frozen.Store(len(w.gateways) > 1)
		time.Sleep(time.Second)
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib})
		last.frozen.Store(false)
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib})
	}},
	{"total, a split and its end", withTotal, func(w *world) {
		w.everywhere("a")
		time.Sleep(2 * time.Second)
		w.gateways[0].side.Store(1)
		time.Sleep(time.Second)
		w.expect(2*time.Second, rates{"a": 6 * mib * float64(min(len(w.gateways), 2))})
		w.gateways[0].side.Store(0)
		w.expect(3*time.Second, rates{"a": 6 * mib})
	}},
	{"total, a heavy flow beside thousands of light ones", withTotal, func(w *world) {
		for i := range 2048 {
			w.start(client{tenant: fmt.Sprint(i), at: []int{i % len(w.gateways)}, size: kib, pause: time.Second})
		}
		w.everywhere("a")
		w.expect(3*time.Second, rates{"a": 4 * mib, "": 6 * mib})
	}},
	{"total, thousands of flows that want more", "scope: cluster, download: 1MiB, total_download: 30MiB", func(w *world) {
		for i := range 2999 {
			w.start(client{tenant: fmt.Sprint(i), at: []int{i * i % len(w.gateways)}})
		}
		for i := range min(3, len(w.gateways)) {
			w.start(client{tenant: "spread", at: []int{i}})
		}
		w.expect(2*time.Second, rates{"": 30 * mib})
		time.Sleep(3 * time.Second) // a piece that was booked at the first rate takes seconds at the low one
		w.expect(6*time.Second, rates{"0": 30 * mib / 3000, "1": 30 * mib / 3000, "spread": 30 * mib / 3000, "": 30 * mib})
	}},
}

// TestSharedRates tries the situations that are quick to simulate on three gateways.
func TestSharedRates(t *testing.T) {
	for _, s := range situations {
		if !strings.Contains(s.name, "thousands") {
			t.Run(s.name, func(t *testing.T) { simulate(t, 1, 3, s.rule, s.test) })
		}
	}
}

func TestSharedRatesSimulation(t *testing.T) {
	need.Long(t)
	for _, s := range situations {
		for _, gateways := range []int{1, 2, 3, 10, 30} {
			for seed, loss := range []float64{0, 0.1} {
				t.Run(fmt.Sprintf("%s/gateways=%d,loss=%v", s.name, gateways, loss), func(t *testing.T) {
					simulate(t, uint64(seed), gateways, s.rule, func(w *world) {
						w.lose(loss)
						s.test(w)
					})
				})
			}
		}
	}
}

// Clients gain little by starting at all gateways at once, again and again.
func TestPulses(t *testing.T) {
	need.Long(t)
	const total = "scope: cluster, download: 1MiB, total_download: 1MiB"
	oneKey := func(int) client { return client{tenant: "a"} }
	ownKeys := func(i int) client { return client{tenant: fmt.Sprint(i)} }
	newKeys := func(i int) client { return client{tenant: fmt.Sprint(i), size: 20 * kib, fresh: true} }
	for _, c := range []struct {
		name, rule        string
		gateways, clients int
		client            func(i int) client
		pause, measured   time.Duration
	}{
		{"one flow", perFlow, 30, 30, oneKey, 500 * time.Millisecond, 30 * time.Second},
		{"one flow", perFlow, 30, 30, oneKey, 2 * time.Second, 30 * time.Second},
		{"one flow", perFlow, 30, 30, oneKey, 11 * time.Second, 30 * time.Second},
		{"total, a key at each gateway", total, 10, 10, ownKeys, 300 * time.Millisecond, time.Minute},
		{"total, a key at each gateway", total, 10, 10, ownKeys, time.Second, time.Minute},
		{"total, new keys", total, 5, 40, newKeys, 300 * time.Millisecond, time.Minute},
	} {
		simulate(t, 1, c.gateways, c.rule, func(w *world) {
			w.running.Go(func() {
				for !w.over.Load() {
					var stops []func()
					for i := range c.clients {
						pulse := c.client(i)
						pulse.at = []int{i % c.gateways}
						stops = append(stops, w.start(pulse))
					}
					time.Sleep(200 * time.Millisecond)
					for _, stop := range stops {
						stop()
					}
					time.Sleep(c.pause)
				}
			})
			time.Sleep(5 * time.Second)
			got := w.measure(c.measured)[""] / mib
			w.t.Logf("%s, pauses of %v: %.2f times the rate", c.name, c.pause, got)
			starved := got == 0 || c.rule == total && got < 0.9
			if starved || got > 1.05 {
				w.t.Errorf("%s: with pauses of %v the clients got %.2f times the rate", c.name, c.pause, got)
			}
		})
	}
}

func TestRunningBodiesKeepTheTotalOfARenamedRule(t *testing.T) {
	simulate(t, 1, 1, withTotal, func(w *world) {
		w.everywhere("a")
		w.everywhere("b")
		w.expect(time.Second, rates{"": 6 * mib})
		w.configureNamed(0, "renamed", withTotal)
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib})
	})
}

func TestWaitsCountOnce(t *testing.T) {
	f := func(rule string, tenants ...string) {
		simulate(t, 1, 1, rule, func(w *world) {
			g := w.gateways[0]
			var waits uint64
			for _, tenant := range tenants {
				var down, up Body
				g.apply(tenant, &down, &up)
				waiting := func() bool {
					waits++
					if got := w.view(0).Waiting; got != 1 {
						w.t.Errorf("%s: %d pieces wait, want 1", rule, got)
					}
					return true
				}
				for range 3 {
					down.Next(64*kib, waiting, func() bool { return false })
				}
				down.End(mono.Now())
			}
			if got := g.current.Load().Stats()[0]; waits == 0 || got.Waits != waits || got.Waiting != 0 {
				w.t.Errorf("%s: got %+v after %d waits", rule, got.PacersStats, waits)
			}
		})
	}
	f("scope: cluster, download: 16KiB, burst: 2KiB", "a", "a", "a", "a")
	f("scope: cluster, download: 16KiB, total_download: 16KiB, burst: 16KiB", "a", "b", "c") // these wait only at the cap
	f("download: 16KiB, burst: 2KiB", "a", "a")
}

func TestRuleIsEditedAtOneGatewayFirst(t *testing.T) {
	simulate(t, 1, 3, perFlow, func(w *world) {
		w.everywhere("a")
		const raised = "scope: cluster, download: 4MiB"
		w.configure(0, raised)
		time.Sleep(time.Second)
		if got := w.measure(time.Minute)["a"]; got < 0.95*mib || got > 4*mib {
			w.t.Errorf("the flow got %.0f bytes per second, want between the old and the new rate", got)
		}
		w.expectUnshared(0, "the rule has different rates on gw1, gw2: give all gateways the same rule")
		w.expectUnshared(1, "the rule has different rates on gw0: give all gateways the same rule")
		w.configure(1, raised)
		w.configure(2, raised)
		w.expect(2*time.Second, rates{"a": 4 * mib})
		w.expectUnshared(0, "")
	})
}

func TestRunningBodiesFollowTheScope(t *testing.T) {
	const local = "scope: local, download: 6MiB, total_download: 6MiB"
	simulate(t, 1, 3, local, func(w *world) {
		w.everywhere("a")
		w.everywhere("b")
		w.expect(2*time.Second, rates{"": 18 * mib})
		if v := w.view(0); v.Scope != "" || w.traffic.Load() > 0 {
			w.t.Errorf("a local rule has the view %+v and caused %d bytes of frames", v, w.traffic.Load())
		}
		w.configure(0, withTotal)
		w.configure(1, withTotal)
		w.expect(2*time.Second, rates{"": 12 * mib})
		w.expectUnshared(0, "the rule is missing, is local or uses a different dimension on gw2: give all gateways the same rule")
		w.configure(2, withTotal)
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib})
		v := w.view(0)
		ratesShown := math.Abs(float64(v.FleetRate)/(6*mib)-1) < 0.05 && math.Abs(float64(v.FlowRate)/(3*mib)-1) < 0.05
		if !ratesShown || v.Scope != "cluster" || v.Gateways != 3 || v.Unshared != "" {
			w.t.Errorf("got the view %+v", v)
		}
		for i := range w.gateways {
			w.configure(i, local)
		}
		w.expect(2*time.Second, rates{"": 18 * mib})
	})
}

func TestLocalTotalBesideLightRequests(t *testing.T) {
	simulate(t, 1, 1, "scope: local, download: 6MiB, total_download: 6MiB", func(w *world) {
		for i := range 2048 {
			w.start(client{tenant: fmt.Sprint(i), at: []int{0}, size: kib, pause: time.Second})
		}
		w.everywhere("a")
		w.expect(2*time.Second, rates{"a": 4 * mib, "": 6 * mib})
	})
}

func TestLocalTotalWithShortFilesInTurn(t *testing.T) {
	simulate(t, 1, 1, "scope: local, download: 6MiB, total_download: 6MiB", func(w *world) {
		w.everywhere("long")
		w.start(client{tenant: "short", at: []int{0}, size: 4 * kib, pause: time.Millisecond})
		w.expect(2*time.Second, rates{"long": 3 * mib, "short": 3 * mib})
	})
}

func TestTraffic(t *testing.T) {
	simulate(t, 1, 3, withTotal, func(w *world) {
		perGateway := func(what string, most int64) {
			time.Sleep(time.Second)
			w.traffic.Store(0)
			time.Sleep(time.Second)
			got := w.traffic.Load() / 3
			w.t.Logf("%s: a gateway sends %d bytes per second to each other one", what, got)
			if got > most {
				w.t.Errorf("%s: want at most %d", what, most)
			}
		}
		var stops []func()
		download := func(flows int) {
			for i := range 3 * flows {
				stops = append(stops, w.start(client{tenant: fmt.Sprint(i), at: []int{i % 3}}))
			}
		}
		perGateway("unused", 0)
		download(1)
		perGateway("one flow", 800)
		download(1000)
		perGateway("1,000 flows", 100_000)
		for _, stop := range stops {
			stop()
		}
		time.Sleep(time.Second)
		perGateway("idle again", 0)
	})
}

func TestClusterScopeWithoutCluster(t *testing.T) {
	var r Registry
	pacedBody(t, &r, "1KiB, scope: cluster", "a")
	if v := r.current.Load().Views()[0]; v.Scope != "cluster" || !strings.Contains(v.Unshared, "not in a cluster") {
		t.Errorf("got the view %+v", v)
	}
}
