package permits

import (
	"testing"
	"time"

	"weir/shaping"
)

// The coordinator must get what has no field on the wire, in messages that the last release accepts.
func TestSamplesReachTheCoordinator(t *testing.T) {
	sent := []shaping.Observation{
		{Sample: shaping.Success, RTT: 10 * ms, Held: time.Second, InFlight: 3, Now: 50},
		{Sample: shaping.Abandoned, RTT: 700 * ms, InFlight: 2, Now: 50},
		{Sample: shaping.Ignore, Refused: true, RTT: ms, InFlight: 2, Now: 50},
		{Sample: shaping.Success, RTT: 10 * ms, InFlight: 1, Now: 50},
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
	led.collect(&holder{}, samples, 50)
	if len(led.timeline.waiting) != len(sent) {
		t.Fatalf("got %+v, want %+v", led.timeline.waiting, sent)
	}
	for i, got := range led.timeline.waiting {
		if got.Observation != sent[i] || got.requests != 1 {
			t.Errorf("got %+v, want %+v", got, sent[i])
		}
	}
}
