// Package sink is what all deliveries share: the loop that retries, the status that operators see, and the interface
// of an event sink. Each sink keeps its own queue.
//
// Success means that the receiver took something. Only that clears a sink's error and resets its backoff.
//
// A new event sink is a package below this one that implements [EventSender].
package sink

import (
	"context"
	"errors"
	"time"

	"weir/internal/base/backoff"
)

// Result says how a round ended. The zero value means that nothing was waiting.
type Result struct {
	Taken      bool            // the receiver took something
	Err        error           // the round stopped at a failure, so the loop backs off
	RetryAfter time.Duration   // the pause that the receiver asked for; the sink bounds it
	Again      time.Duration   // without Err: the longest wait before the next round; 0 waits for Ready
	Wake       <-chan struct{} // with Err: ends the backoff early, but not before its minimum; may be nil
}

// Loop runs a sink's rounds, one at a time.
type Loop struct {
	Round   func(context.Context) Result // sends what waits
	Ready   <-chan struct{}              // there may be new items; ignored after a failure
	Urgent  <-chan struct{}              // starts a round at once, even during a backoff or a Retry-After
	Backoff backoff.Backoff
}

// Run runs a round at once, and further ones until ctx ends.
func (l Loop) Run(ctx context.Context) {
	for ctx.Err() == nil {
		result := l.Round(ctx)
		if result.Taken {
			l.Backoff.Reset()
		}
		// Jitter keeps a fleet that got the same Retry-After from coming back at once.
		pause := backoff.Between(result.RetryAfter, result.RetryAfter+min(result.RetryAfter/10, l.Backoff.Min/4))
		if result.Err == nil {
			l.wait(ctx, pause, result.Again, l.Ready)
			continue
		}
		delay := l.Backoff.Next()
		l.wait(ctx, max(pause, min(delay, l.Backoff.Min)), delay, result.Wake)
	}
}

// wait pauses for at least shortest. It then waits for wake, but only until longest has passed, unless that is 0.
func (l Loop) wait(ctx context.Context, shortest, longest time.Duration, wake <-chan struct{}) {
	var timeout <-chan time.Time
	if longest > 0 {
		timeout = time.After(longest)
	}
	if shortest > 0 {
		select {
		case <-time.After(shortest):
		case <-l.Urgent:
			return
		case <-ctx.Done():
			return
		}
	}
	select {
	case <-timeout:
	case <-wake:
	case <-l.Urgent:
	case <-ctx.Done():
	}
}

// Signal wakes the loop that reads c, which needs a capacity of 1. It never waits.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

type pauseError struct {
	error
	pause time.Duration
}

func (e pauseError) Unwrap() error { return e.error }

// WithRetryAfter adds the pause that the receiver asked for to an error. It returns nil for nil.
func WithRetryAfter(err error, pause time.Duration) error {
	if err == nil || pause <= 0 {
		return err
	}
	return pauseError{err, pause}
}

// WithoutRetryAfter returns err with no pause, for use after the pause has passed.
func WithoutRetryAfter(err error) error { return pauseError{error: err} }

// RetryAfter returns the pause that WithRetryAfter added to err, or 0.
func RetryAfter(err error) time.Duration {
	e, _ := errors.AsType[pauseError](err)
	return e.pause
}
