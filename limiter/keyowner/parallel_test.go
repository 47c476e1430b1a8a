package keyowner_test

import (
	"testing"
	"time"

	"weir/limiter"
)

const regionTrip = 20 * time.Millisecond

// regions returns three gateways that are regionTrip apart.
func regions(t *testing.T, seed uint64, specs ...limiter.Spec) *fleet {
	f := newFleet(t, seed, 3, specs...)
	for _, g := range f.gateways {
		g.distance = regionTrip / 4
	}
	return f
}

func TestSeveralLimitsTakeOneRoundTrip(t *testing.T) {
	f := regions(t, 1, bucket(5, time.Minute), bucket(100, time.Minute), permits(2), bucket(1, time.Hour), bucket(3, time.Hour))
	forKeys(func(key limiter.Key) {
		if r := f.gateways[0].call(&request{key: key, units: 1}); !r.OK || r.end-r.start > regionTrip*3/2 {
			t.Errorf("key %d: passed %v after %v", key.Lo, r.OK, r.end-r.start)
		}
	})
}

func TestParallelGuessesGetExactlyTheLowestLimit(t *testing.T) {
	cases := [][3]int64{{5, 5, 5}, {1, 1, 1}, {3, 5, 4}, {5, 4, 2}, {20, 5, 10}}
	for seed, limits := range fewerIfShort(cases...) {
		f := regions(t, uint64(seed), bucket(limits[0], 24*time.Hour), permits(limits[1]), bucket(limits[2], 24*time.Hour))
		want := min(limits[0], limits[1], limits[2])
		forKeys(func(key limiter.Key) {
			var requests []*request
			for i := range 200 {
				requests = append(requests, f.gateways[i%3].send(&request{key: key, units: 1, lasts: time.Second}))
			}
			f.run(2 * time.Second)

			// If the first limit isn't the lowest, the doomed requests pass it a few at a time, which can outlast their wait.
			timedOut := count(requests, func(r *request) bool { return r.end-r.start >= maxWait })
			if n := count(requests, passed); int64(n) != want || (timedOut > 0 && limits[0] == want) {
				t.Errorf("limits %v, key %d: %d passed and %d timed out", limits, key.Lo, n, timedOut)
			}
			var left int64
			for f.gateways[0].call(&request{key: key, units: 1, lastOnly: true}).OK {
				left++
			}
			if left != limits[2]-want {
				t.Errorf("limits %v, key %d: the last limit has %d units left", limits, key.Lo, left)
			}
		})
	}
}

func TestADoomedRequestKeepsNoOtherOutOfALaterLimit(t *testing.T) {
	for _, last := range []limiter.Spec{bucket(3, time.Hour), permits(3)} {
		f := regions(t, 1, bucket(1, time.Hour), last)
		forKeys(func(key limiter.Key) {
			f.gateways[0].call(&request{key: key, units: 1, firstOnly: true})
			var innocent []*request
			for _, g := range f.gateways {
				for range 50 {
					g.send(&request{key: key, units: 1})
				}
				innocent = append(innocent, g.send(&request{key: key, units: 1, lasts: time.Second, lastOnly: true}))
			}
			f.run(time.Second)
			if n := count(innocent, passed); n != 3 {
				t.Errorf("%v, key %d: %d requests passed, want 3", last.Algorithm, key.Lo, n)
			}
		})
	}
}

func TestLateOwnersRefuseOnlyStrictSteps(t *testing.T) {
	for _, strict := range []bool{false, true} {
		f := regions(t, 1, bucket(1, time.Hour), bucket(1, time.Hour))
		forKeys(func(key limiter.Key) {
			r := f.gateways[0].call(&request{key: key, units: 1, strict: strict, maxWait: regionTrip / 4})
			if r.OK == (strict && r.waited) {
				t.Errorf("strict %v, key %d: passed %v", strict, key.Lo, r.OK)
			}
			f.run(time.Second)
			if next := f.gateways[1].call(&request{key: key, units: 1}); next.OK == r.OK {
				t.Errorf("strict %v, key %d: exactly one of two requests must pass", strict, key.Lo)
			}
		})
	}
}
