package permits

import (
	"math"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// The coordinator must get what has no field on the wire, in messages that the last release accepts.
func TestSamplesReachTheCoordinator(t *testing.T) {
	sent := []shaping.Observation{
		{Sample: shaping.Success, RTT: 10 * ms, Held: time.Second, InFlight: 3, Now: 50, Route: math.MaxUint32, Crowd: 7},
		{Sample: shaping.Abandoned, RTT: 700 * ms, Held: 700 * ms, InFlight: 2, Now: 50, Route: 1, Crowd: 300},
		{Sample: shaping.Ignore, Refused: true, RTT: ms, Held: ms, InFlight: 2, Now: 50, Route: 2, Crowd: 2},
		{Sample: shaping.Success, RTT: 10 * ms, Held: 10 * ms, InFlight: 1, Now: 50, Crowd: 1},
	}
	r := recorder{wake: func() {}}
	for _, o := range sent {
		r.Observe(o)
	}
	samples := r.take(50)
	for _, s := range samples {
		if s.kind > shaping.Drop {
			t.Errorf("the wire has no kind %d", s.kind)
		}
	}
	led := ledger{estimator: &r}
	m, err := decode((&message{reports: []report{{samples: samples}}}).encode())
	if err != nil {
		t.Fatal(err)
	}
	led.collect(&holder{}, m.reports[0].samples, 50)
	if len(led.samples) != len(sent) {
		t.Fatalf("got %+v, want %+v", led.samples, sent)
	}
	for i, got := range led.samples {
		if got.Observation != sent[i] || got.requests != 1 {
			t.Errorf("got %+v, want %+v", got, sent[i])
		}
	}
}

func TestSamplesOfOlderMembers(t *testing.T) {
	led := ledger{estimator: &recorder{}}
	led.history.add(40, 0)
	answer := sample{requests: 1, kind: shaping.Success, latency: usual}
	led.collect(&holder{}, []sample{{kind: shaping.Ignore, latency: time.Second}, answer, answer}, mono.Time(2*time.Second))
	for i, held := range []time.Duration{time.Second, usual} {
		if got := led.samples[i]; got.Held != held || got.Route != 0 || got.Crowd != 40 {
			t.Errorf("sample %d is %+v", i, got)
		}
	}
}

func TestOnlySimilarSamplesAreMerged(t *testing.T) {
	r := recorder{merges: true}
	for _, o := range []shaping.Observation{
		{Route: 1, RTT: 400 * ms, Crowd: 40},
		{Route: 1, RTT: 100 * ms, Crowd: 40},
		{Route: 2, RTT: 400 * ms, Crowd: 40},
		{Route: 1, RTT: 400 * ms, Crowd: 10},
		{Route: 1, RTT: 400 * ms, Crowd: 40, Held: time.Minute},
		{Route: 1, RTT: 440 * ms, Crowd: 44},
		{Route: 1, RTT: ms / 10, Crowd: 1},
		{Route: 1, RTT: ms, Crowd: 3},
	} {
		o.Sample = shaping.Success
		r.Observe(o)
	}
	var got []int
	for _, sum := range r.records {
		got = append(got, sum.requests)
	}
	if want := []int{2, 1, 1, 1, 1, 2}; !slices.Equal(got, want) {
		t.Errorf("the records have %v requests, want %v", got, want)
	}
}
