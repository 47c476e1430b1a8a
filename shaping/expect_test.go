package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

// TestExpect checks that a forecast speeds up the search of a slow upstream within the bounds, and that trouble cancels it.
func TestExpect(t *testing.T) {
	const usual = time.Second
	for _, a := range adaptiveAlgorithms {
		f := func(name string, expected Expectation, maxWait time.Duration, first Sample, want int) {
			t.Helper()
			g := NewGate(GateConfig{Estimator: mustEstimator(t, EstimatorConfig{Algorithm: a, Max: 70, Initial: 20}), MaxWait: maxWait})
			g.Expect(expected, 1)
			seat, _ := g.TryEnter()
			seat.Leave(first, usual, 1)
			g.Expect(expected, 1)
			before := g.Stats().Limit
			for now := mono.Time(time.Minute); g.Stats().Limit <= before+1; now = now.Add(usual) {
				respondAll(g, usual, now)
			}
			if got := g.Stats().Limit; got != want || g.Served(1).Strained != (first == Drop) {
				t.Errorf("%v, %s: the limit went from %d to %d, want %d", a, name, before, got, want)
			}
		}
		f("up to the maximum", Expectation{200, usual}, usual/2, Success, 70)
		f("up to the forecast", Expectation{60, usual}, usual/2, Success, 60)
		f("the queue can wait", Expectation{200, usual}, 2*usual, Success, 40)
		f("slower than usual", Expectation{200, usual / 2}, usual/2, Success, 40)
		f("after a drop", Expectation{200, usual}, usual/2, Drop, map[Algorithm]int{Gradient: 40, Vegas: 36, AIMD: 36}[a])
	}
}

// respondAll takes all permits, and gives them back at now with responses of that latency.
func respondAll(g *Gate, latency time.Duration, now mono.Time) {
	var permits []Seat
	for seat, ok := g.TryEnter(); ok; seat, ok = g.TryEnter() {
		permits = append(permits, seat)
	}
	for i := range permits {
		permits[i].Leave(Success, latency, now)
	}
}
