package client

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

func TestOccupancy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2
		o := occupancy{refillBy: mono.Now()} // The clock of a bubble is negative.
		expect := func(what string, want time.Duration) {
			t.Helper()
			if got := o.fullFor(limit, mono.Now()); got != want {
				t.Errorf("%s: full for %v, want %v", what, got, want)
			}
		}
		o.enter(limit)
		time.Sleep(time.Minute)
		expect("below the limit", 0)

		for range 20 {
			o.enter(limit)
			time.Sleep(time.Second)
			expect("in a burst", time.Second)
			o.leave(limit)
			time.Sleep(refillGap)
			expect("after a burst", 0)
		}

		for range 20 {
			o.enter(limit)
			time.Sleep(900 * time.Millisecond)
			o.leave(limit)
			time.Sleep(100 * time.Millisecond)
		}
		expect("while the client replaces each stream", 20*time.Second)

		o.enter(limit)
		o.enter(limit) // A client may open a stream before the handler of a finished one has returned.
		time.Sleep(time.Second)
		o.leave(limit)
		expect("after a moment above the limit", 21*time.Second)
	})
}
