package escrow

import (
	"slices"
	"testing"
	"time"

	"weir/internal/base/need"
)

var logins = Use{Shared: true, Limit: 5, Lenient: true}

func TestOnlyAStrictRequestIsRefusedForLateness(t *testing.T) {
	for isStrict, want := range map[bool][Waiting]int{false: {Granted: 3, Exhausted: 7}, true: {Busy: 10}} {
		w, k := startWorld(t, 3, logins), Key{Lo: 1}
		g := w.gateways[0]
		w.spend(w.gateways[1], k, 2)
		w.run(time.Second)
		w.gateways[2].frozen = w.now.Add(900 * ms)
		var got [Waiting]int
		for range 10 {
			r := w.ask(g, k, 1)
			r.Strict = isStrict
			w.take(g, r, func(out Result, _ bool) {
				got[out.Outcome]++
				g.table.Close(&out.Hold)
			})
		}
		w.poll(g)
		w.run(2 * time.Second)
		expect(t, "outcomes", got, want)
		expect(t, "the late gateway's count", w.used(w.gateways[2], k), int64(2+want[Granted]))
		expect(t, "late decisions", g.node.Status().Late, uint64(10-want[Busy]))
	}
}

func TestACounterTakesOneRoundTrip(t *testing.T) {
	w := startWorld(t, 3, logins)
	w.distance = 75 * ms
	for i := range 40 {
		began := w.now
		out, _ := w.spend(w.gateways[0], Key{Lo: uint64(i / 4)}, 1)
		if took := w.now.Sub(began); out.Outcome != Granted || took > 190*ms {
			t.Errorf("request %d got the outcome %d after %v", i, out.Outcome, took)
		}
		w.run(w.between(0, 50*ms))
	}
}

func TestGuessesInDistantRegionsStayWithinTheLimit(t *testing.T) {
	for _, gateways := range []int{2, 3, 6} {
		for _, guesses := range []int{5, 9, 200} {
			w := startWorld(t, gateways, logins)
			w.distance = 75 * ms
			var granted [20]int
			for k := range granted {
				for i := range guesses {
					g := w.gateways[i%gateways]
					w.at(g, w.between(0, time.Duration(k)*5*ms), func() {
						w.take(g, w.ask(g, Key{Lo: uint64(k)}, 1), func(out Result, _ bool) {
							if out.Outcome == Granted {
								granted[k]++
								g.table.Close(&out.Hold)
							}
						})
					})
				}
				w.run(2 * time.Second)
			}
			least := 5
			if gateways > 3 && guesses > 5 { // The last unit may take a fourth round, and then stays for a retry.
				least = 4
			}
			if slices.Min(granted[:]) < least || slices.Max(granted[:]) != 5 {
				t.Errorf("%d guesses at %d gateways: %v passed", guesses, gateways, granted)
			}
		}
	}
}

func TestRoundsEndWithoutASlowGateway(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 20})
	g, slow := w.gateways[0], w.gateways[2]
	slow.node.SetSlow(true)
	w.starve(slow, time.Minute)
	w.run(time.Second)
	for i := range uint64(20) {
		began := w.now
		out, _ := w.spend(g, Key{Lo: i}, 19)
		if took := w.now.Sub(began); out.Outcome != Granted || took > 50*ms {
			t.Errorf("key %d got the outcome %d after %v", i, out.Outcome, took)
		}
		granted, _ := w.exhaust(slow, Key{Lo: i})
		expect(t, "units left for the slow gateway", granted, 1)
		w.run(100 * ms)
	}
}

func TestASlowGatewayNeedsNoRoundFarFromTheLimit(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 1_000_000})
	slow := w.gateways[2]
	slow.node.SetSlow(true)
	w.run(time.Second)
	var out Result
	slow.table.Take(w.ask(slow, Key{Lo: 1}, 1), &out)
	expect(t, "the outcome", out.Outcome, Granted)

	w.starve(slow, time.Minute)
	w.run(time.Second)
	began := w.now
	out, _ = w.spend(w.gateways[0], Key{Lo: 1}, 999_800)
	if took := w.now.Sub(began); out.Outcome != Granted || took > 50*ms {
		t.Errorf("nearly all units got the outcome %d after %v", out.Outcome, took)
	}
	w.run(time.Second)
	rest, _ := w.exhaust(w.gateways[0], Key{Lo: 1})
	expect(t, "the last units", rest, 199)
	granted, _ := w.exhaust(slow, Key{Lo: 1})
	expect(t, "units beyond the limit", granted, 0)
}

// Two slow gateways excuse each other. If both acted on that after their recovery, neither would wait for the other.
func TestGatewaysThatRecoverTogetherGrantTheLastUnitOnce(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 1})
	w.distance = 20 * ms
	for _, g := range w.gateways {
		g.node.SetSlow(true)
	}
	w.run(time.Second)

	granted := 0
	for _, g := range w.gateways {
		w.at(g, 0, func() {
			g.node.SetSlow(false)
			w.take(g, w.ask(g, keyOf(1), 1), func(out Result, _ bool) {
				if out.Outcome == Granted {
					granted++
					g.table.Close(&out.Hold)
				}
			})
		})
	}
	w.run(time.Second)
	expect(t, "units granted under a limit of 1 as both gateways recover", granted, 1)
}

func TestCancelSpendsNothing(t *testing.T) {
	for _, after := range []time.Duration{0, 100 * ms} {
		w, k := startWorld(t, 3, logins), Key{Lo: 1}
		g := w.gateways[0]
		var out Result
		w.at(g, 0, func() { g.table.Take(w.ask(g, k, 1), &out) })
		w.at(g, after, func() { g.table.Cancel(out.Waiter) })
		w.run(time.Second)
		granted, _ := w.exhaust(w.gateways[1], k)
		expect(t, "units left", granted, 5)
	}
}

func TestLatenessWithFewSeeds(t *testing.T) { simulateLateness(t, 12) }

func TestLatenessSimulation(t *testing.T) {
	need.Long(t)
	if testing.Short() {
		t.Skip("TestLatenessWithFewSeeds runs the first seeds")
	}
	simulateLateness(t, 100)
}

// simulateLateness starves a gateway of a fleet at random distances. No request within its key's limit may be refused, and no
// gateway may grant more than the limit.
func simulateLateness(t *testing.T, seeds uint64) {
	for seed := range seeds {
		w := newWorld(seed, Use{Shared: true, Lenient: true, Limit: []int64{1, 5, 40}[seed%3]}, t.Fatalf)
		for range 2 + seed%4 {
			w.start("", nil)
		}
		w.distance = w.between(0, 300*ms)
		slow := w.pick()
		w.starve(slow, 8*time.Second)
		w.at(slow, w.between(0, 5*time.Second), func() { slow.node.SetSlow(true) })
		greedy, granted := Key{Lo: 100}, map[*gateway]int64{}
		for i := range 20 * w.use.Limit {
			g, k := w.pick(), Key{Lo: uint64(i % 20)}
			if k.Lo >= 10 {
				k = greedy
			}
			w.at(g, w.between(0, 8*time.Second), func() {
				w.take(g, w.ask(g, k, 1), func(out Result, _ bool) {
					g.table.Close(&out.Hold)
					if k == greedy && out.Outcome == Granted {
						granted[g]++
					}
					if (k != greedy && out.Outcome != Granted) || granted[g] > w.use.Limit {
						t.Fatalf("seed %d: key %d got the outcome %d at %s", seed, k.Lo, out.Outcome, g.name)
					}
				})
			})
		}
		w.run(12 * time.Second)
	}
}

func TestJoiningGatewayHoldsNoUnits(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 60})
	g := w.gateways[0]
	for i := range 20_000 {
		g.table.Take(w.ask(g, hashedKey(i), 1), new(Result))
	}
	w.run(3 * idleAfter)
	g.node.maxMessage = 512
	w.distance = ms
	_, ready := w.launch("", nil)
	w.run(100 * ms)
	granted, last := w.exhaust(g, keyOf(1))
	expect(t, "the join has ended", closed(ready), false)
	expect(t, "granted", granted, 60)
	expect(t, "refusal", last, Exhausted)
}
