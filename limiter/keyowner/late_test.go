package keyowner_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/limiter"
	"weir/limiter/keyowner"
)

const ms = time.Millisecond

func (f *fleet) expectSlow(want ...string) {
	f.t.Helper()
	for _, g := range f.serving() {
		if got := g.node.Slow(); !slices.Equal(got, want) {
			f.t.Fatalf("at %v, %s takes %v for slow, want %v", f.now, g.name, got, want)
		}
	}
}

func TestALateOwnerCostsNoRequestAndLiftsNoLimit(t *testing.T) {
	for name, trouble := range map[string]func(f *fleet){
		"distant": func(*fleet) {},
		"frozen":  func(f *fleet) { f.gateways[1].pause(time.Second) },
		"moving":  func(f *fleet) { f.gateways[1].leave(0) },
	} {
		for _, algorithm := range algorithms {
			for _, estimate := range []bool{false, true} {
				t.Run(fmt.Sprint(name, " ", algorithm, " ", estimate), func(t *testing.T) {
					f := newFleet(t, 1, 3, specOf(algorithm, 20, time.Hour))
					g := f.gateways[0]
					g.distance = 15 * ms
					trouble(f)
					lasts := 5 * ms
					if algorithm == limiter.Concurrency {
						lasts = time.Minute
					}
					requests := map[limiter.Key][]*request{}
					for range 40 {
						forKeys(func(key limiter.Key) {
							r := &request{key: key, units: 1, estimate: estimate, lasts: lasts, maxWait: 10 * ms}
							requests[key] = append(requests[key], g.send(r))
						})
						f.run(3 * ms)
					}
					f.run(3 * time.Second)
					forKeys(func(key limiter.Key) {
						if n, later := count(requests[key], passed), f.passes(key, 6); n != 20 || later != 0 {
							t.Errorf("key %d: %d requests passed and then %d more, want 20 in all", key.Lo, n, later)
						}
					})
					f.run(time.Minute)
					forKeys(func(key limiter.Key) {
						if algorithm == limiter.Concurrency && !g.call(&request{key: key, units: 20}).OK {
							t.Errorf("key %d has lost permits", key.Lo)
						}
					})
				})
			}
		}
	}
}

func TestALateDecisionCountsThePermitsOfOtherGateways(t *testing.T) {
	forKeys(func(key limiter.Key) {
		f := newFleet(t, 1, 3, permits(100))
		for range 40 {
			f.gateways[1].call(&request{key: key, units: 1, keep: true})
			f.run(reportLag)
		}
		f.run(time.Second)
		f.gateways[1].pause(time.Second)
		f.gateways[2].pause(time.Second)
		var requests []*request
		for range 100 {
			requests = append(requests, f.gateways[0].send(&request{key: key, units: 1, keep: true, maxWait: 10 * ms}))
		}
		f.run(reportLag)
		if n := count(requests, passed); n != 60 {
			t.Errorf("key %d: %d requests passed beside 40 of 100", key.Lo, n)
		}
	})
}

func TestALateDecisionForgetsUnitsThatHaveRefilled(t *testing.T) {
	forKeys(func(key limiter.Key) {
		f := newFleet(t, 1, 3, bucket(5, time.Second))
		g := f.gateways[0]
		g.distance = 15 * ms
		for i := range 20 {
			if !g.call(&request{key: key, units: 1, estimate: true, keep: true, maxWait: 10 * ms}).OK {
				t.Fatalf("key %d: long request %d was refused at 3 a second", key.Lo, i)
			}
			f.run(time.Second / 3)
		}
	})
}

func TestThePauseOfAnOwnerLeavesNoDebt(t *testing.T) {
	forKeys(func(key limiter.Key) {
		f := newFleet(t, 1, 2, bucket(10, 100*ms))
		f.gateways[1].pause(280 * ms)
		var requests []*request
		for range 60 {
			requests = append(requests, f.gateways[0].send(&request{key: key, units: 1, maxWait: 10 * ms}))
			f.run(13 * ms)
		}
		// The request that arrives together with the backlog can still get the owner's refusal.
		if n := 60 - count(requests, passed); n > 1 {
			t.Errorf("key %d: %d requests were refused at three quarters of the rate", key.Lo, n)
		}
	})
}

func TestTheFleetStopsWaitingForASlowGateway(t *testing.T) {
	const length = 20 * time.Second
	for name, slowDown := range map[string]func(*gateway){
		"starved":  func(g *gateway) { g.starve(300*ms, 350*ms, length) },
		"stalling": func(g *gateway) { g.starve(800*ms, time.Second, length) },
		"lagging": func(g *gateway) {
			g.distance = 120 * ms
			g.fleet.after(length, func() { g.distance = 0 })
		},
	} {
		for _, size := range []int{3, 10} {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				f := newFleet(t, 1, size, bucket(40, 24*time.Hour))
				slow, healthy := f.gateways[0], f.gateways[1:]
				forKeys(func(key limiter.Key) { f.passes(key, 10) })
				slowDown(slow)
				f.run(5 * time.Second)
				f.expectSlow(slow.name)

				forKeys(func(key limiter.Key) {
					requests := []*request{slow.call(&request{key: key, units: 1})}
					for i := range 40 {
						r := healthy[i%len(healthy)].call(&request{key: key, units: 1})
						requests = append(requests, r)
						if r.end-r.start > 5*ms {
							t.Fatalf("a request at %s took %v", r.gateway.name, r.end-r.start)
						}
						f.run(10 * ms)
					}
					if n := count(requests, passed); n != 30 || !requests[0].OK {
						t.Errorf("%d requests passed after 10 of 40, and the slow gateway's got %+v", n, requests[0].Decision)
					}
				})

				f.run(time.Minute)
				f.expectSlow()
				owned := 0
				for k := range 100 {
					if !slow.call(&request{key: keyOf(100 + k), units: 11}).waited {
						owned++
					}
				}
				if owned == 0 {
					t.Error("the gateway owns no keys after its recovery")
				}
			})
		}
	}
}

func TestASlowGatewayInheritsFromTheLastPromptOne(t *testing.T) {
	f := newFleet(t, 1, 2, bucket(5, 24*time.Hour))
	slow, prompt := f.gateways[0], f.gateways[1]
	slow.starve(250*ms, 300*ms, 5*time.Second)
	f.run(6 * time.Second)
	f.expectSlow(slow.name)
	forKeys(func(key limiter.Key) { prompt.call(&request{key: key, units: 3}) })
	prompt.leave(0)
	f.run(time.Second)
	f.expectSlow()
	forKeys(func(key limiter.Key) {
		if n := f.passes(key, 5); n != 2 {
			t.Errorf("%d requests passed after 3 of 5", n)
		}
	})
}

func TestAStrictRequestNeedsItsOwner(t *testing.T) {
	f := newFleet(t, 1, 2)
	g := f.gateways[0]
	terms := keyowner.Terms{Limit: 1, Burst: 1, Permits: true, WaitsForLost: true}
	table, _ := g.node.Open(1, terms, nil, g.clock())
	forKeys(func(key limiter.Key) {
		r := keyowner.Request{Key: keyowner.Key(key), Terms: terms, Units: 1, Strict: true, Now: g.clock()}
		if d, _ := table.Ask(&r).Finish(g.clock()); d.OK != table.Owns(r.Key) {
			t.Errorf("key %d got %+v without an answer", key.Lo, d)
		}
	})
}

func TestLatenessWithFewSeeds(t *testing.T) { simulateLateness(t, 5) }

func TestLatenessSimulation(t *testing.T) {
	need.Long(t)
	if testing.Short() {
		t.Skip("TestLatenessWithFewSeeds runs the first seeds")
	}
	simulateLateness(t, 120)
}

// simulateLateness draws slow gateways, distances and waits. Clients that stay within their limit must never be refused.
func simulateLateness(t *testing.T, seeds int) {
	for seed := range seeds {
		limit := []int64{5, 20, 100}[seed%3]
		f := newFleet(t, uint64(seed), 2+seed%5, specOf(algorithms[seed%4], limit, 2*time.Second))
		upTo := func(d time.Duration) time.Duration { return time.Duration(f.random.Int64N(int64(d))) }
		farthest := []time.Duration{ms, 40 * ms}[f.random.IntN(2)]
		for _, g := range f.gateways {
			g.distance = upTo(farthest)
		}
		pause := upTo(time.Second)
		f.gateways[0].starve(pause, pause+20*ms+upTo(300*ms), upTo(15*time.Second))
		wait := []time.Duration{10 * ms, maxWait}[f.random.IntN(2)]
		var requests []*request
		for end := f.now + 15*time.Second; f.now < end; f.run(6 * time.Second / time.Duration(limit)) {
			forKeys(func(key limiter.Key) {
				g := f.gateways[f.random.IntN(len(f.gateways))]
				requests = append(requests, g.send(&request{key: key, units: 1, lasts: 50 * ms, maxWait: wait}))
			})
		}
		f.run(5 * time.Second)
		if n := len(requests) - count(requests, passed); n > 0 {
			t.Errorf("seed %d: %d of %d requests were refused at a third of their limit", seed, n, len(requests))
		}
	}
}

// The first requests outwait a pause, and the later ones don't. In a round, they are parked instead of sent.
func TestLateAndAnsweredRequestsShareTheLimit(t *testing.T) {
	for _, inRound := range []bool{false, true} {
		f := newFleet(t, 1, 3, bucket(5, 24*time.Hour))
		f.gateways[1].pause(150 * time.Millisecond)
		if inRound {
			f.gateways[2].leave(0)
		}
		f.run(5 * time.Millisecond)
		var sent [20][]*request
		for _, wait := range []time.Duration{maxWait, 20 * time.Millisecond} {
			for i := range 5 * len(sent) {
				sent[i/5] = append(sent[i/5], f.gateways[0].send(&request{key: keyOf(i / 5), units: 1, maxWait: wait}))
			}
		}
		f.run(time.Second)
		for k, requests := range sent {
			if got := countPassed(requests); got != 5 {
				t.Errorf("in a round: %v; key %d got %d requests, want 5", inRound, k, got)
			}
		}
	}
}

func TestMinorityKeepsToItsAllowanceOfStrictPermits(t *testing.T) {
	f := newFleet(t, 1, 5, specOf(limiter.Concurrency, 12, 0))
	f.waits = true
	for _, g := range f.gateways {
		g.useOwners(g.node)
	}
	f.partition(f.gateways[:2], time.Minute)
	passed := func(g *gateway, key int) int {
		var sent []*request
		for range 20 {
			sent = append(sent, g.call(&request{key: keyOf(key), units: 1, keep: true, strict: true}))
		}
		return countPassed(sent)
	}
	f.run(3 * time.Second)
	minority := passed(f.gateways[0], 1) + passed(f.gateways[1], 1)
	if majority := passed(f.gateways[2], 1); minority != 2 || majority != 12 {
		t.Errorf("the minority granted %d permits, and the majority %d; want 2 and 12", minority, majority)
	}
	for range 3 {
		if countPassed([]*request{f.gateways[0].call(&request{key: keyOf(3), units: 1, keep: true})}) != 1 {
			t.Error("the minority refused a request that is not strict")
		}
	}
	f.run(detectTime)
	if got := passed(f.gateways[0], 2); got != 12 {
		t.Errorf("after the others were declared dead, %d permits were granted, want 12", got)
	}
}
