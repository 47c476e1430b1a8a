package strict

import (
	"math/rand/v2"
	"testing"
	"time"

	"weir/limiter"
)

var rateAlgorithms = []limiter.Algorithm{limiter.SlidingWindow, limiter.FixedWindow, limiter.TokenBucket, limiter.LeakyBucket}

// fivePer returns a limit of five units in each window.
func fivePer(a limiter.Algorithm, window time.Duration) limiter.Spec {
	if a == limiter.TokenBucket || a == limiter.LeakyBucket {
		return limiter.Spec{Algorithm: a, Rate: limiter.Rate{N: 5, Per: window, Burst: 5}}
	}
	return windowOf(a, 5, window)
}

// canaries runs test for each algorithm, with two versions of a policy: five units in ten minutes, and five in two seconds.
func canaries(t *testing.T, test func(u *upgrade, long, short *Policy)) {
	var specs []limiter.Spec
	for _, a := range rateAlgorithms {
		specs = append(specs, fivePer(a, 10*time.Minute))
	}
	upgrades(t, specs, func(u *upgrade) {
		test(u, u.policy(1), policy(u.t, 1, fivePer(u.spec.Algorithm, 2*time.Second)))
	})
}

func (u *upgrade) wait(d time.Duration) { u.clock.Add(d.Microseconds()) }

// wantPassed sends six requests at once.
func (u *upgrade) wantPassed(p *Policy, want int) {
	u.t.Helper()
	passed := 0
	for range 6 {
		if u.take(p, 1).OK {
			passed++
		}
	}
	if passed != want {
		u.t.Fatalf("wrong count: %d requests pass with a window of %v, want %d", passed, p.spec.Rate.Per, want)
	}
}

func TestEachLengthKeepsItsLimit(t *testing.T) {
	for _, renamed := range []bool{false, true} {
		canaries(t, func(u *upgrade, long, short *Policy) {
			if renamed && long.hasBase() {
				long.Inherit(2)
				short.Inherit(2)
				u.oldTake(2, 1)
			} else {
				u.take(long, 1)
			}
			u.wantPassed(long, 4)
			u.wantPassed(short, 0)
			for range 5 {
				u.wait(10 * time.Second)
				u.wantPassed(long, 0)
				u.wantPassed(short, 5)
			}
			u.wait(11 * time.Minute)
			u.wantPassed(long, 5)
		})
	}
}

func TestLongLengthOutlivesTheShortKey(t *testing.T) {
	canaries(t, func(u *upgrade, long, short *Policy) {
		u.take(long, 3)
		u.take(short, 1)
		u.wait(10 * time.Second)
		must(u.t, u.client.Del(u.t.Context(), short.key("weir", u.key, limiter.Key{})).Err()) // It has expired.
		u.wantPassed(long, 1)
	})
}

func TestRefundsReachEveryLength(t *testing.T) {
	canaries(t, func(u *upgrade, long, short *Policy) {
		u.take(long, 1)
		for range 10 {
			atShort := u.take(short, 1)
			atLong := u.take(long, 1)
			u.refund(short, atShort)
			u.refund(long, atLong)
			u.wait(3 * time.Second)
		}
		u.wantPassed(long, 4)
		for range 10 {
			u.wait(3 * time.Second)
			running := u.take(short, 1)
			u.wantPassed(long, 0)
			u.refund(short, running)
			u.wantPassed(long, 0)
		}
	})
}

func TestRefundSkipsALengthThatNeverSawTheCharge(t *testing.T) {
	canaries(t, func(u *upgrade, long, short *Policy) {
		running := u.take(short, 1)
		u.wait(5 * time.Second)
		u.wantPassed(long, 5)
		u.refund(short, running)
		u.wantPassed(long, 0)
	})
}

func TestForgetResetsEveryLength(t *testing.T) {
	canaries(t, func(u *upgrade, long, short *Policy) {
		u.take(long, 4)
		u.take(short, 1)
		u.forget(short)
		u.wantPassed(long, 5)
	})
}

func TestRetiredLengthIsDropped(t *testing.T) {
	canaries(t, func(u *upgrade, long, short *Policy) {
		u.take(long, 5)
		for range 21 {
			u.wait(time.Minute)
			u.take(short, 1)
		}
		if v := u.client.Get(u.t.Context(), short.key("weir", u.key, limiter.Key{})+":lengths").Val(); v != "" {
			u.t.Errorf("the other length is still counted: %q", v)
		}
	})
}

// Three versions of a window take turns. The model of each version is a key of its own, which is charged for all that passes.
func TestEachLengthCountsTheWholeFleet(t *testing.T) {
	upgrades(t, windows[1:], func(u *upgrade) {
		var versions, models []*Policy
		for i, window := range []time.Duration{time.Minute, 7 * time.Second, time.Minute} {
			spec := windowOf(u.spec.Algorithm, 12, window)
			spec.Parts += i
			versions = append(versions, policy(u.t, 1, spec))
			models = append(models, policy(u.t, uint64(10+i), spec))
		}
		u.wait(2500 * time.Millisecond) // This is inside a sub-window of every version.
		random := rand.New(rand.NewPCG(1, 2))
		for turn := range 300 {
			i := turn % len(versions)
			n := random.Int64N(3) + 1
			var want [1]Answer
			_, err := u.store.Peek(u.t.Context(), []Ask{{Policy: models[i], Key: u.key, N: n}}, want[:])
			must(u.t, err)
			got := u.take(versions[i], n)
			if got.Decision != want[0].Decision {
				u.t.Fatalf("wrong count: turn %d: got %+v, want %+v", turn, got.Decision, want[0].Decision)
			}
			if got.OK {
				settled(u.t, u.store, uint64(len(models)), func() {
					for _, model := range models {
						u.store.Correct(&Ask{Policy: model, Key: u.key}, new(Mark), n)
					}
				})
			}
			if turn >= len(versions) { // The versions start together, so that no count is converted approximately.
				u.wait(time.Duration(random.Int64N(int64(2 * time.Second))))
			}
		}
	})
}

// lengthsInCluster checks that the copies are in the slot of their count.
func lengthsInCluster(t *testing.T, s *Store) {
	for i, a := range rateAlgorithms {
		long := Ask{Policy: policy(t, 51, fivePer(a, 1000*time.Hour)), Key: key(700 + uint64(i)), Group: key(500), N: 5}
		short := long
		short.Policy = policy(t, 51, fivePer(a, 10*time.Millisecond))
		take(t, s, long)
		until(t, 10*time.Second, "the short window admits the request", func() bool { return take(t, s, short).OK })
		short.N = 0
		until(t, 10*time.Second, "the short window is empty", func() bool { return take(t, s, short).Left == 5 })
		if take(t, s, long).OK {
			t.Errorf("wrong count: %v: the long window admits ten units", a)
		}
	}
}
