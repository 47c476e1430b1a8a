package events

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// Held says that a sink has events that need an operator, beside those that Stats counts as set aside.
type Held struct {
	Sink    string
	Removed bool // otherwise, an event keeps failing while others pass
	Text    string
}

// Held returns the sinks with events that keep failing, and the removed sinks that have left events.
func (s *Stream) Held() (all []Held) {
	for _, w := range *s.workers.Load() {
		if text := w.stuck(); text != "" {
			all = append(all, Held{Sink: w.name, Text: text})
		}
	}
	for _, store := range s.leftBehind() {
		all = append(all, Held{Sink: store.sink, Removed: true, Text: removedText(store.sink, int64(store.count()))})
	}
	return all
}

// RemovalWarnings names the sinks that have undelivered events and are not among targets.
func (s *Stream) RemovalWarnings(targets []Target) (all []string) {
	warn := func(name string, events int64) {
		if events > 0 && !slices.ContainsFunc(targets, func(t Target) bool { return t.Name == name }) {
			all = append(all, removedText(name, events))
		}
	}
	for _, w := range *s.workers.Load() {
		stats := w.stats()
		warn(w.name, stats.Pending+stats.SetAside)
	}
	for _, store := range s.leftBehind() {
		warn(store.sink, int64(store.count()))
	}
	return all
}

func removedText(name string, events int64) string {
	return fmt.Sprintf("sink %s was removed but has undelivered events (%d in total): add the sink back under the same name, "+
		"or list the events with weir events set-aside and discard them", name, events)
}

// leftBehind returns the stores that have events and no sink.
func (s *Stream) leftBehind() []*asideStore {
	workers := *s.workers.Load()
	return slices.DeleteFunc(s.aside.all(), func(store *asideStore) bool {
		return store.count() == 0 || slices.ContainsFunc(workers, func(w *worker) bool { return w.aside == store })
	})
}

// retire stops a removed sink's worker. The journal keeps nothing for such a sink, so its pending events are set aside,
// queued for the day that its name returns. retire returns how many could not be.
func (w *worker) retire() (lost int64, err error) {
	w.stop()
	defer w.reader.Remove()
	ctx := context.Background() // each access to the store has its own timeout
	w.aside.load(ctx)
	for more := true; more && err == nil; {
		for more && !w.full() {
			more, err = w.read(w.wanted)
		}
		pending := make([]SetAside, len(w.items))
		for i, it := range w.items {
			pending[i] = SetAside{Event: it.Event, Reason: "the sink was removed", Since: time.Now().UTC(), Queued: true}
		}
		fit, addErr := w.aside.add(ctx, pending)
		for _, it := range w.items[:fit] {
			it.done = true
		}
		w.sweep()
		if addErr != nil {
			err = addErr
		}
	}
	if err != nil {
		lost, _, _ = w.backlog()
	}
	return lost, err
}
