// Package backoff spaces out retries, and sleeps until a context ends.
//
// Delays double from one failure to the next. Each has jitter, so gateways that fail together do not retry together.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff returns the delays for one series of failures. Set Min and Max, which may change between calls.
// It is not safe for concurrent use.
type Backoff struct {
	Min time.Duration // upper bound of the first delay
	Max time.Duration // upper bound of every delay; it wins over Min

	bound time.Duration // of the last delay; 0 before the first
}

// Next records a failure and returns the delay before the next attempt: between half its upper bound and all of it.
func (b *Backoff) Next() time.Duration {
	if b.bound > b.Max/2 {
		b.bound = b.Max
	} else {
		b.bound = min(max(2*b.bound, b.Min), b.Max)
	}
	return Between(b.bound/2, b.bound)
}

// Reset records a success, so the next delay is the first again.
func (b *Backoff) Reset() { b.bound = 0 }

// Between returns a random duration from low to high, both included. It returns low if high is smaller.
func Between(low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return high - rand.N(high-low+1)
}

// Sleep waits for d, or until ctx ends. It reports whether ctx is still running.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOrWake(ctx, d, nil) }

// SleepOrWake is Sleep that also returns when it receives from wake, which may be nil.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Wake-ups are most of what an idle process costs, so periodic work happens when the clock shows a multiple of beat.
const beat = 100 * time.Millisecond

// UntilBeat returns the time until the clock next shows a multiple of period, rounded up to a beat.
func UntilBeat(period time.Duration) time.Duration {
	now := time.Duration(time.Now().UnixNano())
	due := now + period - now%period
	if period > beat {
		due = (due + beat - 1).Truncate(beat)
	}
	return due - now
}

// Tick is [time.Tick], but its ticks fall on beats if period is a multiple of one. The first tick is up to a beat late.
func Tick(period time.Duration) <-chan time.Time {
	ticker := time.NewTicker(period)
	if isOnBeat := UntilBeat(beat) == beat; !isOnBeat { // A test's clock often is.
		time.AfterFunc(UntilBeat(beat), func() { ticker.Reset(period) })
	}
	return ticker.C
}

// Beat is Sleep for UntilBeat.
func Beat(ctx context.Context, period time.Duration) bool { return Sleep(ctx, UntilBeat(period)) }
