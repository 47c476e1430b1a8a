package limiter_test

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

// grantedAtOneNode is a program with three nodes that exchange their frames. It asks the first node for 600 units, one at a time.
func grantedAtOneNode(t *testing.T, spec limiter.Spec, track bool) (granted int) {
	ids := []uint64{1, 2, 3}
	var fleets []*limiter.Fleet
	var limiters []*limiter.Limiter
	for _, id := range ids {
		f := limiter.NewFleet(limiter.FleetOptions{Self: id, Incarnation: 1, Interval: 100 * time.Millisecond})
		f.Members(ids, nil, 0)
		l, err := limiter.New("program", spec, limiter.Options{Fleet: f, Share: 7, Track: track})
		if err != nil {
			t.Fatal(err)
		}
		l.Join(0)
		fleets = append(fleets, f)
		limiters = append(limiters, l)
	}
	for i := range 600 {
		now := mono.Time(time.Duration(i) * 5 * time.Millisecond)
		if limiters[0].Take(limiter.Key{Hi: 1, Lo: 1}, 1, now).OK {
			granted++
		}
		for from, f := range fleets {
			frames, _ := f.Step(now)
			for _, frame := range frames {
				for _, to := range []int{(from + 1) % 3, (from + 2) % 3} {
					if err := fleets[to].Receive(frame, now); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
	}
	return granted
}

// Every release shares a quota without Track. Since 1fe6e86, each node has a fixed part of a tracked quota or a concurrency limit.
func TestFleetOptionKeepsItsMeaning(t *testing.T) {
	quota := limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 300}, Calendar: limiter.Calendar{Period: "month"}}
	concurrency := limiter.Spec{Algorithm: limiter.Concurrency, Rate: limiter.Rate{N: 300}}
	for _, tc := range []struct {
		spec  limiter.Spec
		track bool
		want  int
	}{
		{quota, false, 300},
		{quota, true, 100},
		{concurrency, false, 100},
	} {
		if got := grantedAtOneNode(t, tc.spec, tc.track); got != tc.want {
			t.Errorf("%v, Track %v: one node grants %d, want %d", tc.spec.Algorithm, tc.track, got, tc.want)
		}
	}
}
