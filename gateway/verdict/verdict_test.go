package verdict

import (
	"testing"
	"time"

	"weir/limiter"
)

func TestRetryAfter(t *testing.T) {
	f := func(v Verdict, lo, hi int64) {
		t.Helper()
		seen := map[int64]bool{}
		for range 500 {
			got := v.RetryAfter()
			if got < lo || got > hi {
				t.Fatalf("%v %v: %d, want %d to %d", v.Reason, v.Retry, got, lo, hi)
			}
			seen[got] = true
		}
		if int64(len(seen)) < min(hi-lo+1, 2) {
			t.Errorf("%v %v: no jitter", v.Reason, v.Retry)
		}
	}
	refusal := func(d time.Duration) Verdict { return Verdict{Reason: Limited, Retry: d} }
	f(refusal(1), 1, 2)
	f(refusal(time.Second), 1, 2)
	f(refusal(time.Second+1), 2, 3)
	f(refusal(10*time.Second), 10, 12)
	f(refusal(100*time.Second), 100, 111)
	f(refusal(time.Hour), 3600, 3660)
	f(refusal(31*24*time.Hour), 31*86400, 31*86400+60)
	f(Verdict{Reason: Paused, Retry: time.Hour - 1}, 3600, 3600)
	f(Verdict{Reason: Shed, Retry: time.Hour}, 3600, 3660)
	f(refusal(limiter.Never), 0, 0)
	f(Verdict{Reason: BreakerOpen}, 1, 3)
	f(Verdict{Reason: NoEndpoint}, 1, 3)
	f(Verdict{Reason: QueueFull}, 1, 3)
	f(Verdict{Reason: NoRoute}, 0, 0)
	f(Verdict{Reason: UpstreamError}, 0, 0)
}

func TestRetryWait(t *testing.T) {
	limited := func(d time.Duration) Verdict { return Verdict{Reason: Limited, Retry: d} }
	f := func(name string, v Verdict, soonest, latest int64, want bool) {
		t.Helper()
		wait, spread, ok := v.RetryWait()
		least, most := RoundUp(wait, time.Millisecond), RoundUp(wait+spread, time.Millisecond)
		if wait < 0 {
			least, most = -1, -1
		}
		if least != soonest || most != latest || ok != want {
			t.Errorf("%s: %d to %d ms, %v", name, least, most, ok)
		}
	}
	f("a limit", limited(time.Second), 1000, 1150, true)
	f("less than a millisecond", limited(time.Microsecond), 1, 51, true)
	f("an hour", limited(time.Hour), 3_600_000, 3_660_000, true)
	f("never", limited(limiter.Never), -1, -1, true)
	f("a month", limited(30*24*time.Hour), 2_592_000_000, 2_592_060_000, true)
	f("when others are done", limited(limiter.Unknown), 1000, 3000, true)
	f("shed", Verdict{Reason: Shed, Retry: 2 * time.Second}, 2000, 5000, true)
	f("no room", Verdict{Reason: QueueFull}, 1000, 3000, true)
	f("nobody there", Verdict{Reason: NoEndpoint}, 1000, 3000, true)
	f("too large", Verdict{Reason: TooLarge}, -1, -1, true)
	f("a bad token", Verdict{Reason: Unauthenticated}, -1, -1, true)
	f("no keys yet", Verdict{Reason: Unauthenticated, Status: 503}, 1000, 3000, true)
	f("what an endpoint may have done", Verdict{Reason: UpstreamError}, 0, 0, false)
	f("what an endpoint may do still", Verdict{Reason: UpstreamTimeout}, 0, 0, false)
}

func TestEveryReasonIsDescribed(t *testing.T) {
	for r := Limited; r < Count(); r++ {
		if v := (Verdict{Reason: r}); r.String() == "" || r.Title() == "" || v.HTTPStatus() < 400 || v.GRPCStatus().Number() < 1 {
			t.Errorf("reason %d: %+v", r, table[r])
		}
	}
}
