package telemetry

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestServiceTime(t *testing.T) {
	const ms = time.Millisecond
	var target Target
	want := func(d time.Duration, at time.Duration, when string) {
		t.Helper()
		if got := target.ServiceTime(mono.Time(at)); got != d {
			t.Errorf("%s: got %v, want %v", when, got, d)
		}
	}
	want(0, 0, "before any response")
	target.Served(30*time.Second, 0)
	target.Served(100*ms, 0)
	want(100*ms, 0, "after a slow start")
	for i := range serviceSamples {
		target.Served(time.Duration(i+1)*10*ms, 0)
	}
	want(120*ms, 0, "after responses of 10 to 160 ms")
	want(0, time.Minute, "a minute later")
}
