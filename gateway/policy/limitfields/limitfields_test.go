package limitfields

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/http1"
)

// edited returns the lines of a head after edit. It reads them through the head's fields, and checks them against its bytes.
func edited(t *testing.T, lines []string, edit func(*http1.Head)) (got []string) {
	t.Helper()
	h := new(http1.Head)
	h.BeginResponse(200, "OK")
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		h.Add(name, value)
	}
	edit(h)
	for i := range h.Fields {
		got = append(got, string(h.Name(i))+": "+string(h.Value(i)))
	}
	if want := "HTTP/1.1 200 OK\r\n" + strings.Join(got, "\r\n") + "\r\n"; string(h.Buf) != want {
		t.Errorf("the head is %q, but its fields are %q", h.Buf, got)
	}
	return got
}

func TestLegacy(t *testing.T) {
	own := []string{"X-RateLimit-Limit: 100", "X-RateLimit-Remaining: 50", "X-RateLimit-Reset: 3"}
	f := func(application []string, want ...string) {
		t.Helper()
		l := Legacy{Limit: 100, Remaining: 50, Requests: 10, Renews: true, Reset: 2100 * time.Millisecond}
		if got := edited(t, application, l.AddTo); !slices.Equal(got, want) {
			t.Errorf("%q gives %q, want %q", application, got, want)
		}
	}
	f(nil, own...)
	f([]string{"x-ratelimit-limit: 20", "A: b", "X-Ratelimit-Remaining: 11", "C: d"}, append([]string{"A: b", "C: d"}, own...)...)
	f([]string{"X-RateLimit-Remaining: many", "X-RateLimit-Reset: 9"}, own...)
	f([]string{"X-RateLimit-Remaining: -1"}, own...)
	f([]string{"X-RateLimit-Limit: 1"}, own...)

	// The application's limit is the tighter one.
	f([]string{"X-RateLimit-Remaining: 7"}, "X-RateLimit-Remaining: 7")
	f([]string{"X-RateLimit-Reset: 9", "X-RateLimit-Remaining: 10", "X-RateLimit-Remaining: 12", "X-RateLimit-Limit: 20", "X-RateLimit-Used: 10"},
		"X-RateLimit-Used: 10", "X-RateLimit-Limit: 20", "X-RateLimit-Remaining: 10", "X-RateLimit-Reset: 9")
	f([]string{"X-RateLimit-Remaining: 0", "X-RateLimit-Reset: 2027-01-01T00:00:00Z"},
		"X-RateLimit-Remaining: 0", "X-RateLimit-Reset: 2027-01-01T00:00:00Z")
}

func TestResetAsUnixTime(t *testing.T) {
	f := func(reset time.Duration, want string) {
		t.Helper()
		l := Legacy{Renews: true, Unix: true, Decided: time.Unix(1_800_000_000, 250e6), Reset: reset}
		if got := edited(t, nil, l.AddTo)[2]; got != "X-RateLimit-Reset: "+want {
			t.Errorf("%v gives %q, want %s", reset, got, want)
		}
	}
	f(0, "1800000001")
	f(59750*time.Millisecond, "1800000060")
	f(59750*time.Millisecond+time.Microsecond, "1800000060")
	f(59760*time.Millisecond, "1800000061")
}

func TestConvertReset(t *testing.T) {
	f := func(reset float64, wantSeconds, wantUnix int64) {
		t.Helper()
		now := time.Unix(1_800_000_000, 250e6)
		if seconds, unix := convertReset(reset, false, now), convertReset(reset, true, now); seconds != wantSeconds || unix != wantUnix {
			t.Errorf("%v gives %d and %d, want %d and %d", reset, seconds, unix, wantSeconds, wantUnix)
		}
	}
	f(30, 30, 1_800_000_031)
	f(0.5, 1, 1_800_000_002)
	f(1_800_000_060, 60, 1_800_000_060)
	f(1_800_000_060_500, 61, 1_800_000_061)
	f(1_799_999_000, 0, 1_799_999_000)
}

func TestMergeLists(t *testing.T) {
	f := func(application []string, policies, states string) {
		t.Helper()
		lines := append(application, `RateLimit-Policy: "own";q=9`, `RateLimit: "own";r=5`)
		got := edited(t, lines, func(h *http1.Head) { MergeLists(h, 5) })
		if want := []string{"RateLimit-Policy: " + policies, "RateLimit: " + states}; !slices.Equal(got, want) {
			t.Errorf("%q gives %q, want %q", application, got, want)
		}
	}
	f(nil, `"own";q=9`, `"own";r=5`)
	f([]string{`ratelimit: "app";r=6`, `ratelimit-policy: "app";q=7`}, `"own";q=9, "app";q=7`, `"own";r=5, "app";r=6`)
	f([]string{`RateLimit: "app"; r=4; t=1`, `RateLimit: day;r=8`}, `"own";q=9`, `"app"; r=4; t=1, day;r=8, "own";r=5`)
	f([]string{`RateLimit: limit=100, remaining=1, reset=5`, `RateLimit-Policy: 100;w=60`}, `"own";q=9`, `"own";r=5`)
}

func TestResetIsNoEarlierThanTheApplicationsRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(status int, retryAfter string, unix bool, want int64) {
			t.Helper()
			l := Legacy{Renews: true, Reset: 3 * time.Second, Decided: time.Now(), Unix: unix}
			got := edited(t, []string{"Retry-After: " + retryAfter}, func(h *http1.Head) {
				h.Status = status
				l.AddTo(h)
			})
			if len(got) != 4 || got[3] != fmt.Sprint("X-RateLimit-Reset: ", want) {
				t.Errorf("%d with Retry-After %q gives %q, want a reset of %d", status, retryAfter, got, want)
			}
		}
		f(429, "60", false, 60)
		f(503, "60", true, time.Now().Unix()+60)
		f(429, time.Now().Add(time.Hour).UTC().Format(http.TimeFormat), false, 3600)
		f(429, "1", false, 3)
		f(429, "soon", false, 3)
		f(202, "60", false, 3) // It says when to poll.
	})
}

func TestDelayResetAddsNoHeader(t *testing.T) {
	got := edited(t, []string{"X-RateLimit-Limit: 1"}, func(h *http1.Head) { DelayReset(h, 60, false) })
	if len(got) != 1 {
		t.Errorf("got %q, want no reset for a limit that never renews", got)
	}
}
