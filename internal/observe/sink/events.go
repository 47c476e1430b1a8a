package sink

import (
	"cmp"
	"context"

	"weir/internal/observe/event"
)

// EventSender encodes and sends events. Package events does the rest: journal, retries, status and setting aside.
// One goroutine uses it.
type EventSender interface {
	// Deliver tries each event at most once, and returns an outcome for each. It always tries the first.
	// After a failure it should skip the later events with that key, to keep their order.
	Deliver(ctx context.Context, batch []event.Event) []Outcome
	Close()
}

// Outcome is what became of one event. Err may carry a pause: see WithRetryAfter.
type Outcome struct {
	Kind Kind
	Err  error // nil for Skipped and Taken
}

// Kind classifies an Outcome.
type Kind int

const (
	// Skipped means that the event was not sent.
	Skipped Kind = iota
	// Taken means that the receiver has the event.
	Taken
	// Refused means that the receiver saw the event and said no, as with status 400, 403 or 500.
	Refused
	// Failed means that the receiver was busy or gave no answer. The event is seldom the cause, but it may be.
	Failed
	// Unreachable means that the failure cannot depend on the event, as when there is no connection.
	Unreachable
)

// Resumer implements the Send method of events.Sink for an EventSender. The zero value is ready for use.
type Resumer struct {
	settled map[string]bool // by id, while a batch is incomplete
}

// Send delivers the events that an earlier, failed Send has not settled. It drops those whose error is final.
func (r *Resumer) Send(
	ctx context.Context, to EventSender, batch []event.Event, final func(error) bool, drop func(event.Event, error),
) error {
	if r.settled == nil {
		r.settled = map[string]bool{}
	}
	for {
		var rest []event.Event
		for _, e := range batch {
			if !r.settled[e.ID] {
				rest = append(rest, e)
			}
		}
		if len(rest) == 0 {
			r.settled = nil
			return nil
		}
		var failure error
		for i, outcome := range to.Deliver(ctx, rest) {
			switch {
			case outcome.Kind == Taken:
				r.settled[rest[i].ID] = true
			case outcome.Kind == Refused && final(outcome.Err):
				r.settled[rest[i].ID] = true
				drop(rest[i], outcome.Err)
			default:
				failure = cmp.Or(failure, outcome.Err)
			}
		}
		if failure != nil {
			return failure
		}
	}
}
