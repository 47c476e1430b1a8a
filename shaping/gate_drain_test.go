package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestDrainTime(t *testing.T) {
	const second = time.Second
	for _, tt := range []struct {
		name     string
		response time.Duration // of an earlier request; 0: there was none
		maxWait  time.Duration
		band     Band
		fleet    FleetQueue
		after    time.Duration
		want     time.Duration
	}{
		{name: "nothing is known", maxWait: time.Minute, band: Normal},
		{name: "a fast server", response: time.Millisecond, maxWait: time.Minute, band: Normal},
		{name: "a slow server", response: 2 * second, maxWait: time.Minute, band: Normal, want: 20 * second},
		{name: "a higher priority passes the queue", response: 2 * second, maxWait: time.Minute, band: High, want: second},
		{name: "the queue times out first", response: 2 * second, maxWait: 5 * second, band: Normal, want: 5 * second},
		{name: "no request has ended yet", maxWait: time.Minute, band: Normal, after: 3 * second, want: 30 * second},
		{name: "the fleet's queue", maxWait: time.Minute, band: Normal, want: 25 * second,
			fleet: FleetQueue{Limit: 4, Depth: [Bands]int{High: 9, Normal: 90, Low: 500}, Hold: second}},
	} {
		g := NewGate(GateConfig{Limit: 2, MaxLength: 100, MaxWait: tt.maxWait})
		if tt.response > 0 {
			seat, _ := g.TryEnter()
			seat.Leave(Success, tt.response, 0)
		}
		g.TryEnter()
		g.TryEnter()
		for range 19 {
			queueAt(t, g, Class{Band: Normal})
		}
		if got := g.DrainTime(tt.band, tt.fleet, mono.Time(tt.after)); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
