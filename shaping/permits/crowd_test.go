package permits

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestFleetCrowd(t *testing.T) {
	const sent = mono.Time(time.Second)
	for _, c := range []struct {
		name          string
		before, after []int // the members' reports; the first member sends the request
		own, want     int
	}{
		{"a fleet of one", []int{3}, []int{90}, 17, 17},
		{"the start of a burst", []int{0, 0, 0}, []int{50, 50, 50}, 1, 3},
		{"the end of a burst", []int{0, 0, 0}, []int{50, 50, 50}, 50, 150},
		{"a burst at one gateway", []int{0, 1, 1}, []int{150, 1, 1}, 20, 22},
		{"a quiet gateway", []int{0, 60, 60}, []int{1, 70, 70}, 1, 121},
		{"a draining fleet", []int{0, 30, 30}, []int{1, 5, 5}, 1, 11},
	} {
		led := &ledger{estimator: &recorder{}}
		for _, running := range c.before {
			h := &holder{ledger: led}
			h.setRunning(running, sent.Add(-40*ms))
			led.holders = append(led.holders, h)
		}
		for i, running := range c.after {
			led.holders[i].setRunning(running, sent.Add(60*ms))
		}
		for _, h := range led.holders {
			h.setRunning(500, sent.Add(time.Second))
		}
		if got := led.fleetCrowd(led.holders[0], c.own, sent); got != c.want {
			t.Errorf("%s: the crowd is %d, want %d", c.name, got, c.want)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h history
	now := mono.Time(1<<31*historyStep - 90*time.Second) // the steps wrap around on the way
	for i := range 100_000 {
		h.add(i/1000, now)
		now = now.Add(ms)
	}
	if got := h.at(now.Add(-20 * time.Second)); got != 80 || len(h.changes) > int(historySteps) {
		t.Errorf("got %d from %d changes, want 80", got, len(h.changes))
	}
}

func TestCrowdStaysWithinTheLimitOfItsTime(t *testing.T) {
	led := ledger{estimator: &recorder{}, limits: []pastLimit{{1024, 0}, {20, mono.Time(time.Second)}}}
	led.history.add(23, 0)
	led.collect(&holder{}, []sample{{requests: 1, latency: 1100 * ms}, {requests: 1, latency: 900 * ms}}, mono.Time(2*time.Second))
	if before, after := led.samples[0].Crowd, led.samples[1].Crowd; before != 23 || after != 20 {
		t.Errorf("the crowds are %d and %d, want 23 and 20", before, after)
	}
}
