package events

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/usage/journal"
)

// A window stops reading at either bound.
const (
	maxWindowEvents = 20_000
	maxWindowBytes  = 16 << 20
)

// item is an event that waits for a sink.
type item struct {
	event.Event
	series string // with number: its entry in the journal
	number uint64
	size   int
	done   bool // taken, set aside or no longer wanted
	noRoom bool // it would be set aside, but the store is full

	attempts
}

// window holds the events that a sink has read from the journal but not settled, oldest first. They may be settled in
// any order. The journal's cursor stays before the oldest, so a crash loses none.
//
// Only the sink's worker uses it, except for backlog.
type window struct {
	journal *journal.Journal
	reader  *journal.Reader
	items   []*item
	bytes   int
	lost    uint64 // the reader's count of dropped entries, as of the last prune

	mu       sync.Mutex
	position map[string]uint64 // by series: the last entry read
	open     int               // items
}

func newWindow(j *journal.Journal, name string) *window {
	return &window{journal: j, reader: j.Reader(name), position: map[string]uint64{}}
}

func (w *window) full() bool { return len(w.items) >= maxWindowEvents || w.bytes >= maxWindowBytes }

// read adds the journal's next entries that wanted accepts. It reports whether there were any entries.
// wanted also gets the error for an entry that is not an event.
func (w *window) read(wanted func(*item, error) bool) (bool, error) {
	if w.full() {
		return false, nil
	}
	entries, err := w.reader.ReadBeyond(w.position)
	if len(entries) == 0 {
		return false, err
	}
	for _, entry := range entries {
		e, err := event.Parse(entry.Data)
		it := &item{Event: e, series: entry.Series, number: entry.Number, size: len(entry.Data)}
		if wanted(it, err) {
			it.Data = bytes.Clone(it.Data) // or it would keep a whole file of the journal in memory
			w.items = append(w.items, it)
			w.bytes += it.size
		}
	}
	last := entries[len(entries)-1]
	w.mu.Lock()
	defer w.mu.Unlock()
	w.position[last.Series] = last.Number
	w.open = len(w.items)
	return true, nil
}

// sweep removes the items that are done, and moves the journal's cursors up to the oldest that remain.
func (w *window) sweep() {
	w.items = slices.DeleteFunc(w.items, func(it *item) bool { return it.done })
	cursors := maps.Clone(w.position)
	w.bytes = 0
	for _, it := range w.items {
		cursors[it.series] = min(cursors[it.series], it.number-1)
		w.bytes += it.size
	}
	for series, number := range cursors {
		w.reader.Ack(journal.Entry{Series: series, Number: number})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open = len(w.items)
}

// prune gives up the items that a full journal has dropped, and has counted as dropped.
func (w *window) prune() {
	lost := w.reader.Backlog().Dropped
	if lost == w.lost {
		return
	}
	w.lost = lost
	for _, it := range w.items {
		it.done = it.done || !w.journal.Has(it.series, it.number)
	}
	w.sweep()
}

// backlog is safe for concurrent use.
func (w *window) backlog() (pending int64, oldest time.Time, dropped uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.reader.Backlog()
	return min(b.Pending, int64(w.open)+w.reader.CountBeyond(w.position)), b.Oldest, b.Dropped
}
