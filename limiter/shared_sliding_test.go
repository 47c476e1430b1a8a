package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

// TestSharedSlidingBack: what is spent comes back once, told or not, given back meanwhile or not.
func TestSharedSlidingBack(t *testing.T) {
	s, k := Spec{Algorithm: SlidingWindow, Parts: 10, Rate: Rate{N: 90, Per: time.Second}}, simKey(1)
	left := func(c *crew, now mono.Time) int64 { return c.limiters[0].Peek(k, 0, now).Left }
	spend := func(c *crew, n int64, now mono.Time) *Charge {
		ch := new(Charge)
		ch.Add(c.limiters[0], k, 0)
		ch.Take(now)
		ch.Correct(0, n, now)
		return ch
	}
	at := func(ms int) mono.Time { return mono.Time(ms) * mono.Time(time.Millisecond) }

	c := newCrew(t, 3, s, Options{})
	c.limiters[0].Take(k, 25, at(1)) // hot
	c.run(at(2), at(100))
	spend(c, 10, at(400)) // not told
	if n := left(c, at(1350)); n > 81 {
		t.Errorf("%d left while 10 of 90 count", n)
	}
	if n := left(c, at(1650)); n != 90 {
		t.Errorf("%d left when all of 90 are back", n)
	}

	c = newCrew(t, 3, s, Options{})
	c.limiters[0].Take(k, 25, at(1))
	c.run(at(2), at(40))
	told := spend(c, 30, at(50))
	c.run(at(51), at(150))
	told.Refund(at(200))
	spend(c, 30, at(600))
	if n := left(c, at(1450)); n > 61 {
		t.Errorf("%d left while 30 of 90 count", n)
	}
}
