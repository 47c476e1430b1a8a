package events

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/telemetry/event"
)

const (
	keptPerType    = 1000
	linesPerMinute = 30 // of each type
)

// recent keeps the latest events and logs them. Each type has its own room, so that a busy type cannot hide the others.
type recent struct {
	log *slog.Logger

	mu     sync.Mutex
	count  uint64
	byType map[string]*history
}

type history struct {
	events []numbered
	minute time.Time // when the log's allowance began
	lines  int       // wanted since then
}

type numbered struct {
	event.Event
	number uint64
}

func (r *recent) add(e event.Event) {
	r.mu.Lock()
	h := cmp.Or(r.byType[e.Type], new(history))
	r.byType[e.Type] = h
	r.count++
	h.events = append(h.events[max(0, len(h.events)+1-keptPerType):], numbered{e, r.count})
	if time.Since(h.minute) >= time.Minute {
		h.minute, h.lines = time.Now(), 0
	}
	h.lines++
	line := h.lines
	r.mu.Unlock()

	level := slog.LevelDebug
	switch {
	case e.Type == event.UsageMinute:
	case line <= linesPerMinute:
		level = slog.LevelInfo
	case line == linesPerMinute+1:
		r.log.Info("high event rate: logging this event type at debug level for up to a minute; run weir events to see the events", "type", e.Type)
	}
	r.log.Log(context.Background(), level, "event", "type", e.Type, "subject", e.Subject, "id", e.ID, "data", e.Data)
}

// Recent returns up to limit events of those types, newest first. It returns at most 1,000.
func (r *recent) Recent(types event.Filter, limit int) []event.Event {
	var all []numbered
	r.mu.Lock()
	for name, h := range r.byType {
		if types.Match(name) {
			all = append(all, h.events...)
		}
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b numbered) int { return cmp.Compare(b.number, a.number) })
	newest := make([]event.Event, min(len(all), limit, keptPerType))
	for i := range newest {
		newest[i] = all[i].Event
	}
	return newest
}
