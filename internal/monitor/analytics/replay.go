package analytics

import (
	"context"
	"fmt"
	"time"
)

// Now is the clock of all analytics: the wall clock, or the replay clock.
func (e *Engine) Now() time.Time {
	if e.replaying() {
		return time.Unix(e.clock.Load(), 0).UTC()
	}
	return time.Now()
}

func (e *Engine) replaying() bool { return !e.o.Replay.IsZero() }

// name keeps a replay away from the file and the gateways of the wall clock.
func (e *Engine) name() string {
	if e.replaying() {
		return "analytics-replay"
	}
	return "analytics"
}

// advance moves the replay clock forward to a Unix second.
func (e *Engine) advance(to int64) {
	for was := e.clock.Load(); was < to && !e.clock.CompareAndSwap(was, to); {
		was = e.clock.Load()
	}
}

// Step closes the next interval of the replay clock. In a fleet, each gateway takes each step.
func (e *Engine) Step(ctx context.Context) error {
	if !e.replaying() || !e.Enabled() {
		return fmt.Errorf("replay clock %w: this gateway runs on the wall clock, or analytics is off", ErrNotFound)
	}
	select {
	case <-e.loaded:
	case <-ctx.Done():
		return ctx.Err()
	}
	e.closing.Lock()
	defer e.closing.Unlock()
	e.close(ctx, time.Unix(max(e.version().End, e.o.Replay.Unix()), 0).UTC())
	return nil
}
