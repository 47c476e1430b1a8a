package events

import (
	"context"
	"sync"

	"weir/internal/observe/event"
	"weir/internal/observe/sink"
)

// Sink is a receiver of events. One goroutine uses it.
type Sink interface {
	// Send returns nil once each event is delivered or handed to drop, which is safe for concurrent use.
	// After an error it gets the same events again, perhaps followed by more. The batch is never empty.
	//
	// drop reports a refusal. The stream offers that event again, and sets it aside if others are taken meanwhile.
	Send(ctx context.Context, batch []event.Event, drop func(event.Event, error)) error
	Close()
}

// Target is a sink that has not connected yet, with what it gets.
type Target struct {
	Name     string
	Sink     Sink
	Sender   sink.EventSender // used instead of Sink
	Types    event.Filter
	Batch    int // the most events in one call
	Settings any // all that the target was made from
}

func (t Target) sender() sink.EventSender {
	if t.Sender != nil {
		return t.Sender
	}
	if sender, ok := t.Sink.(sink.EventSender); ok {
		return sender
	}
	return batchSender{t.Sink}
}

// batchSender makes an EventSender of a Sink, whose errors are about the whole batch.
type batchSender struct{ Sink }

func (s batchSender) Deliver(ctx context.Context, batch []event.Event) []sink.Outcome {
	var mu sync.Mutex
	refused := map[string]error{}
	err := s.Send(ctx, batch, func(e event.Event, err error) {
		mu.Lock()
		defer mu.Unlock()
		refused[e.ID] = err
	})
	outcomes := make([]sink.Outcome, len(batch))
	for i, e := range batch {
		switch {
		case refused[e.ID] != nil:
			outcomes[i] = sink.Outcome{Kind: sink.Refused, Err: refused[e.ID]}
		case err != nil:
			outcomes[i] = sink.Outcome{Kind: sink.Unreachable, Err: err}
		default:
			outcomes[i] = sink.Outcome{Kind: sink.Taken}
		}
	}
	return outcomes
}
