package sink

import (
	"context"

	"weir/internal/telemetry/event"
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
