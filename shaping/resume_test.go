package shaping

import (
	"testing"
	"time"

	"weir/internal/mono"
)

// TestExpect checks that lent seats stay within the bounds, and that trouble takes them back at once.
func TestExpect(t *testing.T) {
	const usual = 50 * time.Millisecond
	for _, a := range []Algorithm{Gradient, AIMD} {
		for _, trouble := range []string{"drop", "latency", "withdrawn"} {
			e, _ := NewEstimator(EstimatorConfig{Algorithm: a, Max: 70})
			g, now := NewGate(GateConfig{Estimator: e}), mono.Time(1)
			answer := func(n int, k Sample, rtt time.Duration) { // as fast as 50 busy seats
				for range n {
					now = now.Add(time.Millisecond)
					seat, _ := g.TryEnter()
					seat.Leave(k, rtt, now)
				}
			}
			g.Expect(Expectation{200, usual}, now)
			answer(101, Success, usual)
			lent, next := g.Stats().Limit, Expectation{200, usual}
			switch trouble {
			case "drop":
				answer(1, Drop, 0)
			case "latency":
				answer(50, Success, 2*usual)
			default:
				next = Expectation{}
			}
			g.Expect(next, now)
			if left := g.Stats().Limit; lent != 70 || left > 64 || g.Served(now).Strained != (next.Seats > 0) {
				t.Errorf("%v: %d seats, and %d after %s", a, lent, left, trouble)
			}
		}
	}
}
