package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/backoff"
)

func TestLoopPauses(t *testing.T) {
	const s = time.Second
	failure := errors.New("down")
	always := make(chan struct{})
	close(always)
	steps := []struct {
		result   Result
		urgent   bool
		min, max time.Duration // until the next round
	}{
		{result: Result{Err: failure}, min: s / 2, max: s},
		{result: Result{Err: failure}, min: s, max: 2 * s},
		{result: Result{}, min: 0, max: 0},                     // Ready
		{result: Result{Err: failure}, min: 2 * s, max: 4 * s}, // nothing was taken in between
		{result: Result{Err: failure}, min: 2 * s, max: 4 * s},
		{result: Result{Err: failure, Wake: always}, min: s, max: s},
		{result: Result{Err: failure, RetryAfter: 60 * s, Wake: always}, min: 60 * s, max: 61 * s},
		{result: Result{RetryAfter: 60 * s}, min: 60 * s, max: 61 * s},
		{result: Result{Err: failure, RetryAfter: 60 * s}, urgent: true, min: 0, max: 0},
		{result: Result{Err: failure, Taken: true}, min: s / 2, max: s},
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		urgent := make(chan struct{}, 1)
		ready := make(chan struct{}, 1)
		var rounds []time.Time
		round := func(context.Context) Result {
			rounds = append(rounds, time.Now())
			if len(rounds) > len(steps) {
				cancel()
				return Result{Err: failure}
			}
			step := steps[len(rounds)-1]
			Signal(ready)
			if step.urgent {
				Signal(urgent)
			}
			if step.result.Wake != nil {
				step.result.Wake = ready
			}
			return step.result
		}
		Loop{Round: round, Ready: ready, Urgent: urgent, Backoff: backoff.Backoff{Min: s, Max: 4 * s}}.Run(ctx)
		for i, step := range steps {
			if pause := rounds[i+1].Sub(rounds[i]); pause < step.min || pause > step.max {
				t.Errorf("step %d: paused %v, want %v to %v", i, pause, step.min, step.max)
			}
		}
	})
}

func TestIdleLoop(t *testing.T) {
	for again, want := range map[time.Duration]int{0: 1, 7 * time.Second: 9} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			rounds := 0
			Loop{Round: func(context.Context) Result {
				rounds++
				return Result{Again: again}
			}}.Run(ctx)
			if rounds != want {
				t.Errorf("Again %v: %d rounds, want %d", again, rounds, want)
			}
		})
	}
}

func TestRetryAfterTravelsWithAnError(t *testing.T) {
	cause := errors.New("busy")
	err := fmt.Errorf("post: %w", WithRetryAfter(cause, time.Minute))
	if RetryAfter(err) != time.Minute || !errors.Is(err, cause) || RetryAfter(WithoutRetryAfter(err)) != 0 {
		t.Errorf("%v has the pause %v", err, RetryAfter(err))
	}
	if WithRetryAfter(nil, time.Minute) != nil || RetryAfter(cause) != 0 {
		t.Error("a pause came from nowhere")
	}
}

func TestStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := NewStatus("x", slog.New(slog.NewTextHandler(&log, nil)), "broken")
		start := time.Now()
		s.Failed(errors.New("first"))
		s.Dropped(2)
		time.Sleep(time.Second)
		if st := s.Stats(3, start); st.Error != "first" || st.Dropped != 2 || st.Lag != time.Second || !st.LastSuccess.IsZero() {
			t.Errorf("%+v", st)
		}
		for range 50 { // flaps within a minute
			s.Taken()
			s.Failed(errors.New("again"))
		}
		s.Taken()
		if st := s.Stats(0, start); st.Error != "" || st.Lag != 0 || !st.LastSuccess.Equal(time.Now()) {
			t.Errorf("%+v", st)
		}
		if strings.Count(log.String(), "broken") != 1 || strings.Count(log.String(), "sink recovered") != 1 {
			t.Errorf("the log has:\n%s", &log)
		}
	})
}
