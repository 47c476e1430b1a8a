package events

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/event"
	"weir/internal/sink"
)

// Beyond either bound, a sink's oldest set-aside events are dropped.
const (
	maxAsideEvents = 50_000
	maxAsideBytes  = 32 << 20
)

// SetAside is an event that a sink refused while it took others.
type SetAside struct {
	Event  event.Event `json:"event"`
	Reason string      `json:"reason"` // the receiver's last response
	Since  time.Time   `json:"since"`
	Queued bool        `json:"queued,omitempty"` // it waits to be sent again
}

type asideEntry struct {
	SetAside
	file string
	size int
}

// asideStore holds one sink's set-aside events, in memory and on disk. It is safe for concurrent use.
type asideStore struct {
	files *asideFiles

	mu      sync.Mutex
	entries []*asideEntry // oldest first
	ids     map[string]bool
	keys    map[string]bool
	waiting int           // entries that are queued
	changed chan struct{} // closed and replaced at each change
}

func newAsideStore(dir, sinkName string, log *slog.Logger) *asideStore {
	return &asideStore{files: newAsideFiles(dir, sinkName, log), changed: make(chan struct{})}
}

func newAsideEntry(e SetAside, file string) *asideEntry {
	return &asideEntry{SetAside: e, file: file, size: len(e.Event.JSON()) + len(e.Reason)}
}

// load reads what earlier processes have set aside. If the disk is slow, it finishes in the background.
func (s *asideStore) load(ctx context.Context) {
	_ = s.files.do(ctx, func() error { // the warnings report a failure
		found, err := s.files.readAll()
		s.update(func(entries []*asideEntry) []*asideEntry { return append(found, entries...) })
		return err
	})
}

// update changes the entries in memory. change must not call the store.
func (s *asideStore) update(change func([]*asideEntry) []*asideEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = change(s.entries)
	s.ids = make(map[string]bool, len(s.entries))
	s.keys = map[string]bool{}
	s.waiting = 0
	for _, e := range s.entries {
		s.ids[e.Event.ID] = true
		s.keys[e.Event.Key] = true
		if e.Queued {
			s.waiting++
		}
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// add returns once the events are on disk. It returns the number of older ones that had to go.
func (s *asideStore) add(ctx context.Context, events []SetAside) (evicted int, err error) {
	file := time.Now().UTC().Format("20060102T150405.000000-") + rand.Text()[:8]
	err = s.files.do(ctx, func() error {
		events := slices.DeleteFunc(slices.Clone(events), func(e SetAside) bool { return s.has(e.Event.ID) })
		if err := s.files.write(file, events); err != nil {
			return err
		}
		s.update(func(entries []*asideEntry) []*asideEntry {
			for _, e := range events {
				entries = append(entries, newAsideEntry(e, file))
			}
			return entries
		})
		return nil
	})
	if err != nil {
		return 0, err
	}
	excess := s.excess()
	evicted, _ = s.edit(ctx, func(e *asideEntry) verdict { return removeIf(excess[e]) }) // the warnings report a failure
	return evicted, nil
}

// excess returns the oldest entries beyond the bounds.
func (s *asideStore) excess() map[*asideEntry]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	excess := map[*asideEntry]bool{}
	bytes := 0
	for i, e := range slices.Backward(s.entries) {
		bytes += e.size
		if bytes > maxAsideBytes || len(s.entries)-i > maxAsideEvents {
			excess[e] = true
		}
	}
	return excess
}

// verdict is what edit does with an entry.
type verdict int

const (
	unchanged verdict = iota
	changed
	removed
)

func removeIf(condition bool) verdict {
	if condition {
		return removed
	}
	return unchanged
}

// edit calls change for each entry, and saves the result. It returns the number of entries changed or removed.
// After an error the change holds until a restart, and the next edit tries to save it again.
func (s *asideStore) edit(ctx context.Context, change func(*asideEntry) verdict) (n int, _ error) {
	s.update(func(entries []*asideEntry) []*asideEntry {
		return slices.DeleteFunc(entries, func(e *asideEntry) bool {
			v := change(e)
			if v != unchanged {
				n++
				s.files.outdate(e.file)
			}
			return v == removed
		})
	})
	return n, s.files.rewrite(ctx, s.inFiles)
}

// inFiles returns the events that belong in those files.
func (s *asideStore) inFiles(files map[string]bool) map[string][]SetAside {
	s.mu.Lock()
	defer s.mu.Unlock()
	content := map[string][]SetAside{}
	for _, e := range s.entries {
		if files[e.file] {
			content[e.file] = append(content[e.file], e.SetAside)
		}
	}
	return content
}

// queued returns up to limit events that wait to be sent again.
func (s *asideStore) queued(limit int) (batch []event.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if len(batch) == min(limit, s.waiting) {
			break
		}
		if e.Queued {
			batch = append(batch, e.Event)
		}
	}
	return batch
}

// settle records the outcomes of queued events, by id.
func (s *asideStore) settle(ctx context.Context, outcomes map[string]sink.Outcome) {
	_, _ = s.edit(ctx, func(e *asideEntry) verdict { // the warnings report a failure
		outcome, ok := outcomes[e.Event.ID]
		if !ok || outcome.Kind == sink.Taken {
			return removeIf(ok)
		}
		e.Queued = false
		e.Reason = outcome.Err.Error()
		return changed
	})
}

// awaitQueue waits until no event is queued, or ctx ends.
func (s *asideStore) awaitQueue(ctx context.Context) {
	for {
		s.mu.Lock()
		waiting := s.waiting
		changed := s.changed
		s.mu.Unlock()
		if waiting == 0 {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *asideStore) list() []SetAside {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]SetAside, len(s.entries))
	for i, e := range s.entries {
		all[i] = e.SetAside
	}
	return all
}

func (s *asideStore) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

func (s *asideStore) has(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids[id]
}

func (s *asideStore) hasKey(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[key]
}

// unsaved returns an error if a stop would lose events.
func (s *asideStore) unsaved() error {
	if n := s.count(); n > 0 && s.files.dir == "" {
		return fmt.Errorf("%d set-aside events are only in memory, because there is no data directory", n)
	}
	return nil
}
