package listeners

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/backoff"
)

// span is the start and end of a request, in seconds after the shutdown began.
type span struct{ from, to float64 }

// scriptedTraffic has requests at fixed times, and records the pauses.
type scriptedTraffic struct {
	began    time.Time
	requests []span
	log      []string
}

func (s *scriptedTraffic) now() float64 { return time.Since(s.began).Seconds() }

func (s *scriptedTraffic) awaitRequests(ctx context.Context) {
	end := s.now()
	for _, r := range s.requests {
		if r.from <= s.now() {
			end = max(end, r.to)
		}
	}
	backoff.Sleep(ctx, time.Duration((end-s.now())*float64(time.Second)))
}

func (s *scriptedTraffic) pause(ctx context.Context) bool {
	s.log = append(s.log, fmt.Sprint("pause ", s.now()))
	s.awaitRequests(ctx)
	return ctx.Err() == nil
}

func (s *scriptedTraffic) resume() { s.log = append(s.log, fmt.Sprint("resume ", s.now())) }

func TestPauseAtLull(t *testing.T) {
	f := func(timeout time.Duration, want string, requests ...span) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			s := &scriptedTraffic{began: time.Now(), requests: requests}
			finished := pauseAtLull(s, s.began.Add(timeout))
			if got := fmt.Sprint(strings.Join(s.log, ", "), ", ", finished, " ", s.now()); got != want {
				t.Errorf("%v: got %q, want %q", requests, got, want)
			}
		})
	}
	const timeout = 30 * time.Second
	f(timeout, "pause 0, true 0")
	f(timeout, "pause 20, true 20", span{-1, 20})
	f(timeout, "pause 20, true 20.5", span{-1, 20}, span{19, 20.5})
	f(timeout, "pause 5, resume 6, pause 12, true 12", span{-1, 5}, span{4, 12})
	f(timeout, "pause 5, resume 6, pause 6.25, true 6.25", span{-1, 5}, span{4, 6.125})
	f(timeout, "pause 28.5, false 29.5", span{-1, 100})
	f(timeout, "pause 27, resume 28, pause 28.5, false 29.5", span{-1, 27}, span{26, 100})
	f(timeout, "pause 28.5, true 29.25", span{-1, 28}, span{27, 29.25})

	// Requests of 2 s begin every half second, so only a longer pause lets all of them finish.
	var steady []span
	for from := -1.5; from < 30; from += 0.5 {
		steady = append(steady, span{from, from + 2})
	}
	f(timeout, "pause 2, resume 3, pause 5, resume 6, pause 8, resume 9, pause 11, resume 12, pause 14, resume 15, "+
		"pause 19, resume 20, pause 24.5, true 26.5", steady...)
	f(time.Second, "pause 0, false 0.5", span{-1, 100})
	f(0, "pause 0, false 0", span{-1, 100})
}
