package strict

import (
	"testing"
	"time"

	"weir/limiter"
)

func TestLostDataIsNoticed(t *testing.T) {
	t.Parallel()
	r := newServer(t)
	s := opened(t, Config{Addresses: []string{r.addr()}}, nil)
	s.Expect([]*Policy{policy(t, 1, windowOf(limiter.FixedWindow, 9, time.Hour))})
	probeTwice := func() {
		t.Helper()
		for range 2 {
			before := r.client().Get(t.Context(), "weir:{probe}:m").Val()
			until(t, 10*time.Second, "a probe", func() bool {
				s.kick()
				return r.client().Get(t.Context(), "weir:{probe}:m").Val() != before
			})
		}
	}
	expect := func(what string, times uint64) {
		t.Helper()
		probeTwice()
		if got := s.Stats().Loss; got.Times != times {
			t.Fatalf("%s: %+v", what, got)
		}
	}
	expect("at first", 0)
	must(t, r.client().Save(t.Context()).Err())
	expect("after a snapshot", 0)
	r.kill()
	r.start()
	expect("back at the snapshot", 1)
	must(t, r.client().FlushAll(t.Context()).Err())
	expect("empty", 2)
}

func TestMarkerThatExpiredIsNoLoss(t *testing.T) {
	var l losses
	now := time.Now()
	l.observe("k", "a", marker{name: "one", number: 9, at: now})
	if l.observe("k", "b", marker{name: "one", number: 10, at: now}) {
		t.Error("a failover with all data counts as a loss")
	}
	if l.observe("k", "b", marker{name: "two", number: 1, at: now.Add(markerLife)}) {
		t.Error("the marker's own expiry counts as a loss")
	}
}
