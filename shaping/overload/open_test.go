package overload

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestHangsAlone(t *testing.T) {
	const timeout = 2 * time.Second
	sent := mono.Time(0).Add(time.Minute)
	f := func(name string, answered bool, slowest, overtakenAfter time.Duration, want bool) {
		t.Helper()
		c := &Controller{costly: streak{overtaken: sent.Add(overtakenAfter)}}
		grp := &group{}
		grp.streak.slowest = slowest
		r := &Request{Answered: answered, Latency: timeout, Held: timeout, End: sent.Add(timeout)}
		if got := c.hangsAlone(grp, r); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	f("a timeout beside a prompt group", false, 600*ms, 1500*ms, true)
	f("a late response", true, 600*ms, 1500*ms, false)
	f("responses that neared the timeout", false, 1500*ms, 1500*ms, false)
	f("other groups that became late too", false, 600*ms, 500*ms, false)
}
