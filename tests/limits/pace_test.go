package limits

import (
	"slices"
	"time"

	"weir/tests/harness"
)

// earliest returns for each shot the earliest instant at which it or one answered later was sent. The gateway decided about a
// shot at some instant between sent and received. So what is answered from i to j was decided between earliest[i] and
// received of j: that interval, and no shorter one, is what a bound may be held against.
func earliest(shots []harness.Shot) []time.Time {
	all := make([]time.Time, len(shots))
	for i := len(shots) - 1; i >= 0; i-- {
		all[i] = shots[i].Sent
		if i+1 < len(shots) && all[i+1].Before(all[i]) {
			all[i] = all[i+1]
		}
	}
	return all
}

// overRate returns the most by which any interval T holds more than burst + rate·T admitted shots: 0 or less if the bound holds.
// O(n): for i ≤ j it is (j − rate·t_j) − (i − rate·t_i) + 1 − burst.
func overRate(shots []harness.Shot, burst, rate float64) float64 {
	if len(shots) == 0 {
		return 0
	}
	from, begin := earliest(shots), shots[0].Sent
	worst, low := -burst, 0.0
	for j := range shots {
		if v := float64(j) - rate*from[j].Sub(begin).Seconds(); j == 0 || v < low {
			low = v
		}
		worst = max(worst, float64(j)-rate*shots[j].Received.Sub(begin).Seconds()-low+1-burst)
	}
	return worst
}

// tightest returns the shortest interval that holds n+1 admitted shots for sure: more than n in less than a window is a fault. It is
// 0 and false if there are not that many.
func tightest(shots []harness.Shot, n int) (shortest time.Duration, ok bool) {
	from := earliest(shots)
	for i := 0; i+n < len(shots); i++ {
		if d := shots[i+n].Received.Sub(from[i]); !ok || d < shortest {
			shortest, ok = d, true
		}
	}
	return shortest, ok
}

// oneBucket returns what a token bucket admits of the answered shots, had it decided at the instants that when says.
func oneBucket(shots []harness.Shot, burst, rate float64, when func(*harness.Shot) time.Time) (admitted int) {
	var at []time.Time
	for i := range shots {
		if s := &shots[i]; s.Status == 200 || s.Status == 429 {
			at = append(at, when(s))
		}
	}
	slices.SortFunc(at, time.Time.Compare)
	level := burst
	for i := range at {
		if i > 0 {
			level = min(burst, level+rate*at[i].Sub(at[i-1]).Seconds())
		}
		if level >= 1 {
			level--
			admitted++
		}
	}
	return admitted
}
