package events

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

// At either bound, a sink sets no more events aside.
const (
	maxAsideEvents = 50_000
	maxAsideBytes  = 32 << 20
)

var errAsideFull = errors.New("no more events can be set aside")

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
	sink   string
	files  *asideFiles
	urgent chan struct{} // wakes the sink's worker

	mu      sync.Mutex
	entries []*asideEntry // oldest first
	ids     map[string]bool
	keys    map[string]bool
	bytes   int
	waiting int           // entries that are queued
	changed chan struct{} // closed and replaced at each change
}

func newAsideStore(dir, sinkName string, log *slog.Logger) *asideStore {
	return &asideStore{
		sink:    sinkName,
		files:   newAsideFiles(dir, sinkName, log),
		urgent:  make(chan struct{}, 1),
		changed: make(chan struct{}),
	}
}

func newAsideEntry(e SetAside, file string) *asideEntry {
	return &asideEntry{SetAside: e, file: file, size: len(e.Event.JSON()) + len(e.Reason)}
}

// load reads what earlier processes have set aside. If the disk is slow, it finishes in the background.
func (s *asideStore) load(ctx context.Context) {
	_ = s.files.do(ctx, s.readNew) // the warnings report a failure
}

// readNew adds the events of the files that this process has not seen. Call it through files.do or files.run.
func (s *asideStore) readNew() error {
	found, err := s.files.readNew(s.has)
	if len(found) == 0 {
		return err
	}
	s.update(func(entries []*asideEntry) []*asideEntry {
		entries = append(entries, found...)
		slices.SortStableFunc(entries, func(a, b *asideEntry) int { return a.Since.Compare(b.Since) })
		return entries
	})
	if slices.ContainsFunc(found, s.isQueued) {
		sink.Signal(s.urgent)
	}
	return err
}

func (s *asideStore) isQueued(e *asideEntry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.Queued
}

// update changes the entries in memory. change must not call the store.
func (s *asideStore) update(change func([]*asideEntry) []*asideEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = change(s.entries)
	s.ids = make(map[string]bool, len(s.entries))
	s.keys = map[string]bool{}
	s.bytes = 0
	s.waiting = 0
	for _, e := range s.entries {
		s.ids[e.Event.ID] = true
		s.keys[e.Event.Key] = true
		s.bytes += e.size
		if e.Queued {
			s.waiting++
		}
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// add stores the first events that fit, and returns their number once they are on disk. If that is not all of them,
// the error is errAsideFull or the disk's.
func (s *asideStore) add(ctx context.Context, events []SetAside) (added int, err error) {
	file := time.Now().UTC().Format("20060102T150405.000000-") + rand.Text()[:8]
	fit := s.room(events)
	if fit > 0 {
		if err := s.files.do(ctx, func() error { return s.write(file, events[:fit]) }); err != nil {
			return 0, err
		}
	}
	if fit < len(events) {
		return fit, errAsideFull
	}
	return fit, nil
}

// write saves the events that the store lacks in a new file.
func (s *asideStore) write(file string, events []SetAside) error {
	events = slices.DeleteFunc(slices.Clone(events), func(e SetAside) bool { return s.has(e.Event.ID) })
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
}

// room returns how many of the first events fit within the bounds.
func (s *asideStore) room(events []SetAside) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes := s.bytes
	for i, e := range events {
		bytes += newAsideEntry(e, "").size
		if bytes > maxAsideBytes || len(s.entries)+i >= maxAsideEvents {
			return i
		}
	}
	return len(events)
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
