package events

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/internal/telemetry/sink"
)

// ErrNoSuchItem says that a sink or a set-aside event does not exist.
var ErrNoSuchItem = errors.New("not found")

// Selection names set-aside events. The zero value names all.
type Selection struct {
	Sink string   // empty means every sink
	IDs  []string // empty means every set-aside event; only an id selects a retried one for Discard
}

// SinkEvents are the set-aside events of one sink, oldest first.
type SinkEvents struct {
	Sink     string
	Events   []SetAside
	Retrying []SetAside // have failed too, but are still in the journal
	Removed  bool       // the sink is no longer configured
}

// selected is the part of a Selection at one sink.
type selected struct {
	worker   *worker // nil for a removed sink
	aside    *asideStore
	ids      map[string]bool
	retrying []SetAside
}

// resolve fails if the sink, or one of the ids, does not exist. withRetrying selects events that are still retried too.
func (s *Stream) resolve(sel Selection, withRetrying bool) (all []selected, _ error) {
	for _, w := range *s.workers.Load() {
		all = append(all, selected{worker: w, aside: w.aside})
	}
	for _, store := range s.leftBehind() {
		all = append(all, selected{aside: store})
	}
	all = slices.DeleteFunc(all, func(part selected) bool { return sel.Sink != "" && sel.Sink != part.aside.sink })
	if sel.Sink != "" && len(all) == 0 {
		return nil, fmt.Errorf("%w: there is no event sink %.80q: use kafka or webhook:NAME", ErrNoSuchItem, sel.Sink)
	}
	named := map[string]bool{}
	for _, id := range sel.IDs {
		named[id] = true
	}
	for i := range all {
		all[i].pick(named, withRetrying)
	}
	for _, id := range sel.IDs {
		if !slices.ContainsFunc(all, func(part selected) bool { return part.ids[id] }) {
			return nil, fmt.Errorf("%w: this gateway has no set-aside event with ID %.80q", ErrNoSuchItem, id)
		}
	}
	return all, nil
}

// pick selects the named events, or all if none is named.
func (s *selected) pick(named map[string]bool, withRetrying bool) {
	unwanted := func(e SetAside) bool { return len(named) > 0 && !named[e.Event.ID] }
	if withRetrying && s.worker != nil {
		s.retrying = slices.DeleteFunc(s.worker.retrying(), unwanted)
	}
	s.ids = map[string]bool{}
	for _, e := range slices.Concat(s.retrying, slices.DeleteFunc(s.aside.list(), unwanted)) {
		s.ids[e.Event.ID] = true
	}
}

func (s selected) events() SinkEvents {
	found := SinkEvents{Sink: s.aside.sink, Removed: s.worker == nil}
	for _, e := range s.aside.list() {
		if s.ids[e.Event.ID] {
			found.Events = append(found.Events, e)
		}
	}
	found.Retrying = slices.DeleteFunc(s.retrying, func(e SetAside) bool { return s.aside.has(e.Event.ID) })
	return found
}

// SetAside returns the selected events.
func (s *Stream) SetAside(sel Selection) (all []SinkEvents, _ error) {
	parts, err := s.resolve(sel, true)
	for _, part := range parts {
		all = append(all, part.events())
	}
	return all, err
}

// Resend gives each selected event one more attempt, and waits for that until ctx ends. It returns how many were taken,
// and the others. Those that are still queued get their attempt later, also after a restart or their sink's return.
func (s *Stream) Resend(ctx context.Context, sel Selection) (taken int, left []SinkEvents, _ error) {
	parts, err := s.resolve(sel, false)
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
			sink.Signal(part.aside.urgent)
		}
	}
	for _, part := range parts {
		if len(part.ids) > 0 && part.worker != nil {
			part.aside.awaitQueue(ctx)
		}
		rest := part.events()
		taken += len(part.ids) - len(rest.Events)
		left = append(left, rest)
	}
	return taken, left, nil
}

// Discard deletes the selected events, and returns their number. For a retried one, it waits for the sink's requests
// in flight until ctx ends.
func (s *Stream) Discard(ctx context.Context, sel Selection) (discarded int, _ error) {
	parts, failure := s.resolve(sel, len(sel.IDs) > 0) // in an outage, good events are retried too
	for _, part := range parts {
		if len(part.retrying) > 0 { // first, because the worker may set them aside meanwhile
			n, err := part.worker.discardRetrying(ctx, part.ids)
			if err != nil {
				return discarded, err
			}
			discarded += n
		}
		n, err := part.aside.edit(ctx, func(e *asideEntry) verdict { return removeIf(part.ids[e.Event.ID]) })
		discarded += n
		if err != nil {
			failure = fmt.Errorf("the events were discarded, but will reappear after a restart: %w", err)
		}
	}
	return discarded, failure
}
