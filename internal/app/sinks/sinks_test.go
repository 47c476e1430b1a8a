package sinks

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/telemetry"
)

func TestWarningAboutDropsEndsWithThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		kafka := telemetry.SinkStats{Name: "kafka"}
		r.Add(func() []telemetry.SinkStats { return []telemetry.SinkStats{kafka} })
		for i, step := range []struct {
			after    time.Duration
			dropped  uint64
			warnings int
		}{{0, 0, 0}, {time.Hour, 3, 1}, {9 * time.Minute, 3, 1}, {time.Minute, 3, 0}, {time.Hour, 4, 1}} {
			time.Sleep(step.after)
			kafka.Dropped = step.dropped
			if got := r.Warnings(func(string) bool { return false }); len(got) != step.warnings {
				t.Errorf("step %d: %q", i, got)
			}
		}
	})
}
