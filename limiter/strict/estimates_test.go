package strict

import (
	"sync/atomic"
	"testing"
	"time"

	"weir/limiter"
)

// creditOf returns a quota that never renews, and tracks estimates.
func creditOf(t *testing.T, id uint64, limit int64) *Policy {
	p := policy(t, id, limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: limit}, Calendar: limiter.Calendar{Period: "never"}})
	p.TrackEstimates()
	return p
}

// estimateOverSlots checks that a rejection in a later slot leaves no estimate behind.
func estimateOverSlots(t *testing.T, s *Store) {
	p := creditOf(t, 31, 10)
	take(t, s, Ask{Policy: p, Key: key(1), N: 5})
	asks := []Ask{{Policy: p, Key: key(1), N: 5, Estimate: true}, {Policy: p, Key: key(2), N: 11}}
	refused, err := s.Take(t.Context(), asks, make([]Answer, len(asks)))
	must(t, err)
	if got := take(t, s, Ask{Policy: p, Key: key(1), N: 6}); refused != 1 || got.Left != 5 || got.Retry != limiter.Never {
		t.Errorf("step %d has rejected, and the next request gets %+v", refused, got.Decision)
	}
}

func TestEstimatesRejectOnlyForNow(t *testing.T) {
	r := newServer(t)
	var clock atomic.Int64
	clock.Store(time.Now().UnixMicro())
	c := Config{Addresses: []string{r.addr()}, Lease: time.Hour} // Only the test renews leases.
	one, two := opened(t, c, clock.Load), opened(t, c, clock.Load)
	p := creditOf(t, 1, 10)
	p.Inherit(2)
	p, err := p.With(p.spec)
	must(t, err)
	expect := func(when string, n int64, want time.Duration) {
		t.Helper()
		if got := take(t, two, Ask{Policy: p, Key: key(1), N: n}); got.OK || got.Retry != want {
			t.Fatalf("%s, %d units get %+v, want a retry after %v", when, n, got.Decision, want)
		}
	}
	take(t, one, Ask{Policy: p, Key: key(1), N: 2})
	expect("after a final cost", 9, limiter.Never)

	ask := Ask{Policy: p, Key: key(1), N: 4, Estimate: true}
	first := take(t, one, ask)
	take(t, one, ask)
	expect("beside two estimates", 8, limiter.Soon)
	expect("beside two estimates", 9, limiter.Never)

	settled(t, one, 2, func() {
		one.Correct(&ask, &first.Mark, 2)
		one.Release(&ask, &first.Mark)
	})
	expect("after a cost of 6", 2, limiter.Soon)
	expect("after a cost of 6", 3, limiter.Never)

	clock.Add(c.Lease.Microseconds() / 2)
	one.view.Load().nodes[0].renew()
	clock.Add(c.Lease.Microseconds() / 2)
	expect("during a long request", 2, limiter.Soon)
	clock.Add(c.Lease.Microseconds())
	expect("after a crash", 2, limiter.Never)
}

// estimating runs test for each algorithm with a short and a long window, and for a quota. The limit is five units.
func estimating(t *testing.T, test func(u *upgrade, estimate Ask)) {
	specs := []limiter.Spec{{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 5}, Calendar: limiter.Calendar{Period: "hour"}}}
	for _, a := range rateAlgorithms {
		specs = append(specs, fivePer(a, 10*time.Second), fivePer(a, time.Hour))
	}
	upgrades(t, specs, func(u *upgrade) {
		p := u.policy(1)
		p.TrackEstimates()
		test(u, Ask{Policy: p, Key: u.key, N: 3, Estimate: true})
	})
}

// wantTrueRetry checks that a request gets the Retry of a policy that does not track estimates.
func (u *upgrade) wantTrueRetry(p *Policy, n int64) {
	u.t.Helper()
	if got, want := u.take(p, n), u.take(u.policy(1), n); got.OK || got.Retry != want.Retry {
		u.t.Errorf("%d units get %+v, want a retry after %v", n, got.Decision, want.Retry)
	}
}

func TestEveryAlgorithmTellsEstimatesFromFinalCosts(t *testing.T) {
	estimating(t, func(u *upgrade, estimate Ask) {
		p := estimate.Policy
		u.take(p, 2)
		running := take(u.t, u.store, estimate)
		if got := u.take(p, 3); got.OK || got.Retry != limiter.Soon {
			u.t.Fatalf("beside an estimate, the answer is %+v", got.Decision)
		}
		u.wantTrueRetry(p, 4)
		u.wantTrueRetry(p, 6)
		settled(u.t, u.store, 1, func() { u.store.Release(&estimate, &running.Mark) })
		u.wantTrueRetry(p, 1)
		u.forget(p)
		u.wantLeft(p, 5)
	})
}

func TestEstimateThatNoLongerCountsShortensNoRetry(t *testing.T) {
	estimating(t, func(u *upgrade, estimate Ask) {
		running := take(u.t, u.store, estimate)
		u.wait(running.Reset - time.Second)
		u.store.view.Load().nodes[0].renew()
		if got := u.take(estimate.Policy, 5); got.Retry != limiter.Soon {
			u.t.Errorf("while the estimate counts, the answer is %+v", got.Decision)
		}
		u.wait(time.Second)
		u.wantPassed(estimate.Policy, 5)
		u.wantTrueRetry(estimate.Policy, 1)
		u.store.view.Load().nodes[0].renew()
		u.wantTrueRetry(estimate.Policy, 1)
	})
}

func TestForgetKeepsTheEstimatesOfRunningRequests(t *testing.T) {
	s := opened(t, Config{Addresses: []string{newServer(t).addr()}}, func() int64 { return time.Now().UnixMicro() })
	plain := creditOf(t, 1, 20)
	former := creditOf(t, 2, 20)
	renamed := creditOf(t, 3, 20)
	renamed.Mirror(2)
	for i, c := range []struct {
		charged, reset *Policy
		cost           int64
	}{{plain, plain, 12}, {plain, plain, 1}, {renamed, renamed, 12}, {renamed, renamed, 1}, {former, renamed, 12}} {
		look := Ask{Policy: c.reset, Key: key(uint64(i + 1))}
		take(t, s, Ask{Policy: c.reset, Key: look.Key, N: 9})
		ask := Ask{Policy: c.charged, Key: look.Key, N: 5, Estimate: true}
		running := take(t, s, ask)
		must(t, s.Forget(t.Context(), c.reset, look.Key, limiter.Key{}))
		settled(t, s, 2, func() {
			s.Correct(&ask, &running.Mark, c.cost-ask.N)
			s.Release(&ask, &running.Mark)
		})
		if left := take(t, s, look).Left; left != 20-c.cost {
			t.Errorf("wrong count: case %d: a cost of %d leaves %d of 20 units", i, c.cost, left)
		}
		must(t, s.Forget(t.Context(), c.reset, look.Key, limiter.Key{}))
		if left := take(t, s, look).Left; left != 20 {
			t.Errorf("wrong count: case %d: a reset without running requests leaves %d of 20 units", i, left)
		}
	}
}

func TestFlushWaitsForCorrections(t *testing.T) {
	s := opened(t, Config{Addresses: []string{newServer(t).addr()}}, func() int64 { return time.Now().UnixMicro() })
	look := Ask{Policy: creditOf(t, 1, 5000), Key: key(1)}
	for range 2000 {
		s.Correct(&look, new(Mark), 1)
	}
	s.Flush(t.Context())
	if left := take(t, s, look).Left; left != 3000 {
		t.Errorf("wrong count: %d units are left, want 3000", left)
	}
}
