package skips

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestMostly(t *testing.T) {
	type step struct {
		after            time.Duration
		skipped, applied uint64
		want             bool
	}
	f := func(name string, steps ...step) {
		t.Helper()
		var c Counter
		var now mono.Time
		applied := uint64(1000) // under an earlier configuration
		c.Start(applied, now)
		for i, s := range steps {
			now = now.Add(s.after)
			applied += s.applied
			for range s.skipped {
				c.Skip(7)
			}
			if dimension, got := c.Mostly(applied, now); got != s.want || got && dimension != 7 {
				t.Errorf("%s, step %d: got %v for dimension %d, want %v", name, i, got, dimension, s.want)
			}
		}
	}
	f("too few requests", step{0, 9, 0, false}, step{0, 1, 0, true})
	f("half is not most", step{0, 50, 50, false}, step{0, 1, 0, true})
	f("a quiet route", step{time.Hour, 4, 0, false}, step{time.Hour, 4, 0, false}, step{time.Hour, 4, 0, true}, step{time.Hour, 0, 0, true})
	f("clients are fixed", step{time.Minute, 1000, 0, true}, step{time.Second, 0, 20, true}, step{time.Minute, 0, 0, false})
	f("clients break", step{time.Minute, 0, 1000, false}, step{time.Second, 20, 0, false}, step{time.Minute, 0, 0, true})
}
