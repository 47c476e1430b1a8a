package pause

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

const ms = time.Millisecond

func at(millis int) mono.Time { return mono.Time(time.Duration(millis) * ms) }

func newState() *State {
	s := new(State)
	s.SetMax(time.Minute)
	return s
}

func expect(t *testing.T, s *State, endMillis int, count uint64) {
	t.Helper()
	if s.End() != at(endMillis) || s.Count() != count {
		t.Errorf("pause %d ends at %v, want pause %d and %d ms", s.Count(), s.End().Sub(0), count, endMillis)
	}
}

func TestBegin(t *testing.T) {
	s := newState()
	f := func(length time.Duration, sent, now, wantEnd int, wantCount uint64) {
		t.Helper()
		was := s.End()
		if changed := s.Begin(length, at(sent), at(now)); changed != (was != at(wantEnd)) {
			t.Errorf("Begin reports %v", changed)
		}
		expect(t, s, wantEnd, wantCount)
	}
	f(0, 0, 10, 0, 0)
	f(2*time.Second, 900, 1000, 3000, 1)
	f(2*time.Second, 950, 1800, 3000, 1) // It was in flight.
	f(time.Second, 950, 2500, 3000, 1)
	f(2*time.Second, 950, 3500, 3000, 1) // It was in flight for all of the pause.
	f(time.Second, 3600, 3700, 4700, 2)  // It was sent after the pause.
	f(5*time.Second, 3650, 4000, 9000, 2)
	f(24*time.Hour, 3650, 4100, 64_100, 2)
	f(48*time.Hour, 3650, 5000, 64_100, 2)
}

func TestReceive(t *testing.T) {
	s := newState()
	f := func(length, left time.Duration, now, wantEnd int, wantCount uint64) {
		t.Helper()
		s.Receive(Notice{Length: length, Left: left}, at(now))
		expect(t, s, wantEnd, wantCount)
	}
	f(2000*ms, 0, 10, 0, 0)
	f(2000*ms, 100*ms, 10, 110, 1) // The gateway has just started.
	f(2000*ms, 2000*ms, 1000, 3000, 2)
	f(2000*ms, 1990*ms, 1200, 3000, 2) // A second gateway has got the same 429.
	f(2000*ms, 10*ms, 3100, 3000, 2)   // The notice arrives after the end.
	f(2000*ms, 2000*ms, 3200, 5200, 3)
	f(9000*ms, 8000*ms, 4000, 12_000, 3)
	f(time.Hour, time.Hour-time.Second, 5000, 64_000, 3) // The sender has a higher max.
	f(time.Hour, time.Hour-50*time.Second, 54_000, 64_000, 3)
	f(time.Hour, time.Hour-70*time.Second, 74_000, 64_000, 3)
}

// Notices that go back and forth over a slow network extend a pause by one delay at most.
func TestNoticesDoNotEcho(t *testing.T) {
	const delay = 400
	gateways := []*State{newState(), newState()}
	for _, s := range gateways {
		s.Begin(10*time.Second, 0, at(1000))
	}
	for now := 1000; now < 30_000; now += delay {
		from, to := gateways[now/delay%2], gateways[1-now/delay%2]
		if n, own := from.Notice(at(now)); own {
			to.Receive(n, at(now+delay))
		}
	}
	if end := max(gateways[0].End(), gateways[1].End()); end != at(11_000+delay) {
		t.Errorf("the pause ends at %v", end.Sub(0))
	}
}

func TestSetMax(t *testing.T) {
	s := newState()
	s.Begin(30*time.Second, 0, at(1000))
	s.SetMax(time.Hour)
	expect(t, s, 31_000, 1)
	s.SetMax(10 * time.Second)
	expect(t, s, 11_000, 1)
	s.SetMax(0)
	s.Begin(time.Second, at(2000), at(2100))
	s.Receive(Notice{Length: time.Second, Left: time.Second}, at(2200))
	expect(t, s, 1000, 1)
}
