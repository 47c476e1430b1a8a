package lane

import (
	"runtime"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestCountFollowsTheCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for cores, want := range map[int]int{1: 1, 2: 1, 3: 2, 8: 4, 32: 16, 128: Max} {
		runtime.GOMAXPROCS(cores)
		if got := Count(); got != want {
			t.Errorf("%d cores: got %d lanes, want %d", cores, got, want)
		}
	}
}

func TestGauge(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	steps := []struct {
		after          time.Duration
		requests, want int
	}{
		{time.Minute, 10_000, 1}, // a low rate over a long time
		{250 * time.Millisecond, 400, 1},
		{750 * time.Millisecond, 0, 1}, // a short burst
		{250 * time.Millisecond, 600, 4},
		{750 * time.Millisecond, 0, 4},
		{time.Second, 300, 4},
		{500 * time.Millisecond, 0, 4},
		{500 * time.Millisecond, 200, 1},
		{time.Second, 300, 1},
	}
	var g Gauge
	var now mono.Time
	for i, step := range steps {
		now = now.Add(step.after)
		if got := g.Lanes(step.requests, now); got != step.want {
			t.Errorf("step %d, %d requests in %v: got %d lanes, want %d", i, step.requests, step.after, got, step.want)
		}
	}
}
