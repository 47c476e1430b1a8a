// Package events tells the outside what happens at a gateway, as CloudEvents.
//
// A Stream logs each event, keeps the latest for the admin API, and appends them to a journal. Each sink reads the journal at
// its own pace, so a dead sink delays neither the others nor the code that emits. An event keeps its id however often it is sent.
//
// A sink that refuses everything is down, and its events wait. An event that it refuses while it takes others is set
// aside. evidence.go says how the two are told apart.
package events

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"iter"
	"net/url"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/telemetry/event"
	"weir/internal/usage"
	"weir/internal/usage/journal"
)

// closeGrace is the time for the journal's last write.
const closeGrace = 150 * time.Millisecond

// Data is an event's payload.
type Data map[string]any

// Stream is one gateway's events. It is safe for concurrent use, but calls of Use and Close must not overlap.
type Stream struct {
	recent
	episodes episodes
	gateway  string
	journal  *journal.Journal
	aside    *asideStores
	keeper   sinkKeeper
	workers  atomic.Pointer[[]*worker]
}

// New returns a stream without sinks. It does not touch the disk before Use, and writes nothing without a sink.
func New(gateway string, o journal.Options) *Stream {
	s := &Stream{
		recent:   recent{log: o.Log, byType: map[string]*history{}},
		episodes: episodes{last: map[usage.Key]time.Time{}},
		gateway:  gateway,
		journal:  journal.New(o),
		aside:    newAsideStores(o.Dir, o.Log),
		keeper:   sinkKeeper{path: sinkListPath(o.Dir), changed: make(chan struct{}, 1)},
	}
	s.workers.Store(new([]*worker))
	return s
}

// Emit publishes an event, which needs only its Type. It waits for neither the journal's disk nor a sink.
func (s *Stream) Emit(e event.Event, data Data) { s.publish(s.complete(e, data)) }

// EmitAll publishes any number of events. It waits for the journal's disk, so that they don't overflow its memory.
func (s *Stream) EmitAll(ctx context.Context, all iter.Seq2[event.Event, Data]) {
	const batch = 1000
	n := 0
	for e, data := range all {
		s.Emit(e, data)
		n++
		if n%batch == 0 {
			s.journal.Flush(ctx)
		}
	}
	s.journal.Flush(ctx)
}

// Minute publishes a minute's usage. It waits for the journal's disk, because the caller then forgets the record.
func (s *Stream) Minute(ctx context.Context, minute usage.Record) error {
	for _, e := range s.usageEvents(minute) {
		s.publish(e)
	}
	s.journal.Flush(ctx)
	return nil
}

func (s *Stream) complete(e event.Event, data Data) event.Event {
	e.SpecVersion = "1.0"
	e.ContentType = "application/json"
	e.Source = cmp.Or(e.Source, sourceOf(s.gateway))
	e.ID = cmp.Or(e.ID, rand.Text())
	e.Time = cmp.Or(e.Time, time.Now()).UTC()
	e.Key = cmp.Or(e.Subject, e.Source)
	var err error
	e.Data, err = json.Marshal(data)
	if err != nil {
		panic("BUG: an event's data is not JSON: " + err.Error())
	}
	return e
}

func sourceOf(gateway string) string { return "/weir/" + url.PathEscape(gateway) }

func (s *Stream) publish(e event.Event) {
	var number uint64
	for _, w := range *s.workers.Load() {
		if !w.target.Load().Types.Match(e.Type) {
			continue
		}
		if number == 0 {
			number = s.journal.Append(time.Now(), e.JSON())
		}
		w.published(e, number)
	}
	s.add(e)
}

// Use replaces the sinks. A target takes over the backlog of the one with its name. If their settings are equal, the
// old one keeps running. Otherwise it finishes its requests in flight first. A removed sink's events are set aside.
func (s *Stream) Use(targets []Target) {
	gone := map[string]*worker{}
	for _, w := range *s.workers.Load() {
		gone[w.name] = w
	}
	var workers, added []*worker
	for _, t := range targets {
		w := gone[t.Name]
		delete(gone, t.Name)
		if w == nil {
			w = newWorker(t, s.journal, s.aside.of(t.Name), s.log)
			added = append(added, w)
		} else if !reflect.DeepEqual(w.target.Load().Settings, t.Settings) {
			w.use(t)
		}
		workers = append(workers, w)
	}
	ready := s.startKeeper()
	for _, w := range added { // all readers exist by now, so none misses what another acknowledges
		s.journal.Start()
		w.start()
	}
	s.workers.Store(&workers)
	s.aside.start()
	for _, w := range gone {
		s.retire(w)
	}
	ready()
}

// retire sets a removed sink's pending events aside, and logs those that it cannot.
func (s *Stream) retire(w *worker) {
	if lost, err := w.retire(); lost > 0 {
		s.log.Error("cannot set aside all pending events for a removed sink, and the journal no longer retains them",
			"sink", w.name, "pending", lost, "error", err)
	}
}

// Stats returns the state of each sink.
func (s *Stream) Stats() (all []telemetry.SinkStats) {
	for _, w := range *s.workers.Load() {
		all = append(all, w.stats())
	}
	return all
}

// Warnings says what an operator should fix before events are lost.
func (s *Stream) Warnings() []string {
	all := warnings(s.journal.Stats())
	for _, w := range *s.workers.Load() {
		all = append(all, w.aside.files.warnings()...)
	}
	return all
}

// Close lets the working sinks catch up until ctx ends. It returns an error if the remaining events are not on disk.
func (s *Stream) Close(ctx context.Context) error {
	catchingUp := func(st telemetry.SinkStats) bool { return st.Pending > 0 && st.Error == "" }
	for slices.ContainsFunc(s.Stats(), catchingUp) {
		if !backoff.Sleep(ctx, 5*time.Millisecond) {
			break
		}
	}
	if s.keeper.stop != nil {
		s.keeper.stop()
	}
	s.aside.close()
	var unsaved error
	for _, w := range *s.workers.Load() {
		w.stop()
		unsaved = errors.Join(unsaved, w.aside.unsaved())
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	return errors.Join(s.journal.Close(ctx), unsaved)
}
