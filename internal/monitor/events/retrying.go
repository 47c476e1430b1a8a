package events

import (
	"context"
	"fmt"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

// stuckAfter is how long an event may fail while others pass, before the status names it. A refused one is set aside sooner.
const stuckAfter = 10 * time.Second

// failingEvent is an event that has failed and is still in the journal, as other goroutines see it.
type failingEvent struct {
	event   *event.Event
	err     error
	since   time.Time
	suspect bool
	noRoom  bool
}

// discardRequest asks a worker to give up events that it still retries.
type discardRequest struct {
	ctx       context.Context // the worker ignores the request once it has ended
	ids       map[string]bool
	discarded chan int // has a capacity of 1
}

// publishFailing shows the window's failed events to other goroutines.
func (w *worker) publishFailing() {
	var all []failingEvent
	for _, it := range w.items {
		if it.failures > 0 {
			all = append(all, failingEvent{
				event:   &it.Event,
				err:     it.last.Err,
				since:   it.firstFailure,
				suspect: it.suspect(),
				noRoom:  it.noRoom,
			})
		}
	}
	w.failing.Store(&all)
}

// retrying returns the events that have failed but are not set aside, oldest first. It is safe for concurrent use.
func (w *worker) retrying() (all []SetAside) {
	for _, f := range *w.failing.Load() {
		all = append(all, SetAside{Event: *f.event, Reason: f.err.Error(), Since: f.since})
	}
	return all
}

// stuck describes the events that have failed for long while others were taken, or returns "".
// It is safe for concurrent use.
func (w *worker) stuck() string {
	var stuck []failingEvent
	for _, f := range *w.failing.Load() {
		if f.suspect && time.Since(f.since) >= stuckAfter {
			stuck = append(stuck, f)
		}
	}
	if len(stuck) == 0 {
		return ""
	}
	what := fmt.Sprintf("event %s (%s)", stuck[0].event.ID, stuck[0].event.Type)
	if len(stuck) > 1 {
		what += fmt.Sprintf(" and %d more", len(stuck)-1)
	}
	return fmt.Sprintf("sink %s accepts other events, but not %s: %v; see weir events set-aside", w.name, what, stuck[0].err)
}

// overflow returns why the sink is down if an event waits for room among the set-aside ones, or else "".
// It is safe for concurrent use.
func (w *worker) overflow() string {
	for _, f := range *w.failing.Load() {
		if f.noRoom {
			return fmt.Sprintf("no more events can be set aside, so refused events remain in the journal: "+
				"free up space with weir events resend or discard; %v", f.err)
		}
	}
	return ""
}

// discardRetrying has the worker give up events after its requests in flight. It is safe for concurrent use.
func (w *worker) discardRetrying(ctx context.Context, ids map[string]bool) (int, error) {
	request := discardRequest{ctx: ctx, ids: ids, discarded: make(chan int, 1)}
	select {
	case w.discards <- request:
		sink.Signal(w.urgent)
	case <-ctx.Done():
	}
	select {
	case n := <-request.discarded:
		return n, nil
	case <-ctx.Done():
		return 0, fmt.Errorf("sink %s is still waiting for its receiver: try again: %w", w.name, ctx.Err())
	}
}

// applyDiscard serves a call of discardRetrying, if one waits.
func (w *worker) applyDiscard() {
	select {
	case request := <-w.discards:
		if request.ctx.Err() != nil {
			return
		}
		n := 0
		for _, it := range w.items {
			if request.ids[it.ID] {
				it.done = true
				n++
			}
		}
		w.sweep()
		w.publishFailing()
		request.discarded <- n
	default:
	}
}
