package escrow

import (
	"testing"
	"time"
)

// spendEverywhere sends a request for one unit to each gateway every 10 ms, and counts those that pass.
func (w *world) spendEverywhere(length time.Duration, isStrict bool, granted map[*gateway]int) {
	for range length / (10 * ms) {
		for _, g := range w.gateways {
			r := w.ask(g, keyOf(1), 1)
			r.Strict = isStrict
			w.take(g, r, func(out Result, _ bool) {
				if out.Outcome == Granted {
					granted[g]++
				}
				g.table.Close(&out.Hold)
			})
			w.poll(g)
		}
		w.run(10 * ms)
	}
}

func TestMoneySurvivesAGapInTheNetwork(t *testing.T) {
	const limit = 120
	for _, sides := range [][]int{{0, 1}, {0, 1, 2}, {0, 0, 1}, {0, 0, 1, 1}, {0, 0, 0, 1, 1}} {
		for _, isLenient := range []bool{false, true} { // In a lenient table, the requests are strict.
			w := startWorld(t, len(sides), Use{Shared: true, Limit: limit, Lenient: isLenient})
			w.run(time.Second)
			for i, g := range w.gateways {
				g.side = sides[i]
			}
			granted := map[*gateway]int{}
			w.spendEverywhere(3*time.Second, isLenient, granted)
			allowance := limit / (2 * len(sides))
			hasMajority := sides[len(sides)/2] == 0
			expect(t, "the last gateway's grants in the gap", granted[w.gateways[len(sides)-1]], allowance)
			expect(t, "the first gateway goes on", granted[w.gateways[0]] > allowance, hasMajority)
			for _, g := range w.gateways {
				g.side = 0
				w.spendEverywhere(500*ms, isLenient, granted)
			}
			w.spendEverywhere(time.Second, isLenient, granted)
			total := 0
			for _, n := range granted {
				total += n
			}
			if total != limit {
				t.Errorf("sides %v, lenient %v: %d requests passed, want %d", sides, isLenient, total, limit)
			}
		}
	}
}

func TestLastGatewayGoesOnAfterAStopOrADeath(t *testing.T) {
	for _, isClean := range []bool{true, false} {
		w := startWorld(t, 2, Use{Shared: true, Limit: 60})
		w.run(time.Second)
		if isClean {
			w.stop(w.gateways[1])
		} else {
			w.remove(w.gateways[1], 4*time.Second)
			w.run(5 * time.Second)
		}
		granted := map[*gateway]int{}
		w.spendEverywhere(700*ms, false, granted)
		expect(t, "grants", granted[w.gateways[0]], 60)
	}
}
