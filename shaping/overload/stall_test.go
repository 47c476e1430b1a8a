package overload

import (
	"testing"
	"time"
)

func TestLimitIsHalvedIfNearlyAllRequestsTimeOut(t *testing.T) {
	for name, x := range map[string]struct {
		answersEvery int
		want         int
	}{
		"one response in ten": {10, 100},
		"one response in two": {2, 200},
	} {
		c := NewLimiting(200)
		now := at(0)
		for range many {
			now = now.Add(ms)
			c.Observe(Request{Latency: 100 * ms, InFlight: 200, Answered: true, End: now})
		}
		c.setLimit(200)
		now = now.Add(2 * time.Second)
		for i := range 250 {
			now = now.Add(ms)
			c.Observe(Request{Latency: 2 * time.Second, InFlight: 200, Answered: i%x.answersEvery == 0, End: now})
		}
		if got := c.Limit(); got != x.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, x.want)
		}
	}
}
