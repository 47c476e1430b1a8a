package events

import (
	"context"
	"errors"
	"fmt"

	"weir/internal/sink"
)

// ErrNoSuchItem says that a sink or a set-aside event does not exist.
var ErrNoSuchItem = errors.New("not found")

// Selection names set-aside events. The zero value names all.
type Selection struct {
	Sink string   // empty means every sink
	IDs  []string // empty means every event
}

// SinkEvents are the set-aside events of one sink, oldest first.
type SinkEvents struct {
	Sink   string
	Events []SetAside
}

// selected is the part of a Selection at one sink.
type selected struct {
	*worker
	ids map[string]bool
}

// resolve fails if the sink, or one of the ids, does not exist.
func (s *Stream) resolve(sel Selection) (all []selected, _ error) {
	missing := map[string]bool{}
	for _, id := range sel.IDs {
		missing[id] = true
	}
	for _, w := range *s.workers.Load() {
		if sel.Sink != "" && sel.Sink != w.name {
			continue
		}
		ids := map[string]bool{}
		for _, id := range sel.IDs {
			if w.aside.has(id) {
				ids[id] = true
				delete(missing, id)
			}
		}
		if len(sel.IDs) == 0 {
			for _, e := range w.aside.list() {
				ids[e.Event.ID] = true
			}
		}
		all = append(all, selected{w, ids})
	}
	if sel.Sink != "" && len(all) == 0 {
		return nil, fmt.Errorf("%w: there is no event sink %.80q: write kafka, or webhook:NAME", ErrNoSuchItem, sel.Sink)
	}
	for _, id := range sel.IDs {
		if missing[id] {
			return nil, fmt.Errorf("%w: no event with the id %.80q is set aside at this gateway", ErrNoSuchItem, id)
		}
	}
	return all, nil
}

func (s selected) events() SinkEvents {
	found := SinkEvents{Sink: s.name}
	for _, e := range s.aside.list() {
		if s.ids[e.Event.ID] {
			found.Events = append(found.Events, e)
		}
	}
	return found
}

// SetAside returns the selected events.
func (s *Stream) SetAside(sel Selection) (all []SinkEvents, _ error) {
	parts, err := s.resolve(sel)
	for _, part := range parts {
		all = append(all, part.events())
	}
	return all, err
}

// Resend gives each selected event one more attempt, and waits for that until ctx ends. It returns how many were taken,
// and the others. Those that are still queued get their attempt later, also after a restart.
func (s *Stream) Resend(ctx context.Context, sel Selection) (taken int, left []SinkEvents, _ error) {
	parts, err := s.resolve(sel)
	if err != nil {
		return 0, nil, err
	}
	for _, part := range parts {
		queued, _ := part.aside.edit(ctx, func(e *asideEntry) verdict { // a failing disk need not stop the attempt
			if !part.ids[e.Event.ID] {
				return unchanged
			}
			e.Queued = true
			return changed
		})
		if queued > 0 {
			sink.Signal(part.urgent)
		}
	}
	for _, part := range parts {
		if len(part.ids) > 0 {
			part.aside.awaitQueue(ctx)
		}
		rest := part.events()
		taken += len(part.ids) - len(rest.Events)
		left = append(left, rest)
	}
	return taken, left, nil
}

// Discard deletes the selected events, and returns their number.
func (s *Stream) Discard(ctx context.Context, sel Selection) (discarded int, _ error) {
	parts, failure := s.resolve(sel)
	for _, part := range parts {
		n, err := part.aside.edit(ctx, func(e *asideEntry) verdict { return removeIf(part.ids[e.Event.ID]) })
		discarded += n
		if err != nil {
			failure = fmt.Errorf("the events are discarded, but will return after a restart: %w", err)
		}
	}
	return discarded, failure
}
