// Package events tells the outside what happens at a gateway, as CloudEvents.
//
// A Stream logs each event, keeps the latest for the admin API, and appends them to a journal. Each sink reads the journal at
// its own pace, so a dead sink delays neither the others nor the code that emits. An event keeps its id however often it is sent.
package events

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"net/url"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/event"
	"weir/telemetry"
	"weir/usage"
	"weir/usage/journal"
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
	outlets  atomic.Pointer[[]*outlet]
}

// New returns a stream without sinks. It does not touch the disk before it has one.
func New(gateway string, o journal.Options) *Stream {
	s := &Stream{gateway: gateway, journal: journal.New(o),
		recent: recent{log: o.Log, byType: map[string]*history{}}, episodes: episodes{last: map[usage.Key]time.Time{}}}
	s.outlets.Store(new([]*outlet))
	return s
}

// Emit publishes an event, which needs only its Type. It waits for neither the journal's disk nor a sink.
func (s *Stream) Emit(e event.Event, data Data) { s.publish(s.complete(e, data)) }

// Minute publishes a minute's usage. It waits for the journal's disk, because the caller then forgets the record.
func (s *Stream) Minute(ctx context.Context, minute usage.Record) error {
	for _, e := range s.usageEvents(minute) {
		s.publish(e)
	}
	s.journal.Flush(ctx)
	return nil
}

func (s *Stream) complete(e event.Event, data Data) event.Event {
	e.SpecVersion, e.ContentType, e.Source = "1.0", "application/json", cmp.Or(e.Source, sourceOf(s.gateway))
	e.ID, e.Time, e.Key = cmp.Or(e.ID, rand.Text()), cmp.Or(e.Time, time.Now()).UTC(), cmp.Or(e.Subject, e.Source)
	var err error
	if e.Data, err = json.Marshal(data); err != nil {
		panic("BUG: an event's data is not JSON: " + err.Error())
	}
	return e
}

func sourceOf(gateway string) string { return "/weir/" + url.PathEscape(gateway) }

func (s *Stream) publish(e event.Event) {
	if slices.ContainsFunc(*s.outlets.Load(), func(o *outlet) bool { return o.Types.Match(e.Type) }) {
		s.journal.Append(time.Now(), e.JSON())
	}
	s.add(e)
}

// Use replaces the sinks. A target takes over the backlog of the one with its name, which keeps running if the settings are equal.
func (s *Stream) Use(targets []Target) {
	gone := map[string]*outlet{}
	for _, o := range *s.outlets.Load() {
		gone[o.Name] = o
	}
	var outlets, changed []*outlet
	for _, t := range targets {
		o := gone[t.Name]
		delete(gone, t.Name)
		if o == nil {
			o = &outlet{Target: t, place: &place{reader: s.journal.Reader(t.Name)}}
			changed = append(changed, o)
		} else if !reflect.DeepEqual(o.Settings, t.Settings) {
			o.stop()
			o = &outlet{Target: t, place: o.place}
			changed = append(changed, o)
		}
		outlets = append(outlets, o)
	}
	for _, o := range changed { // all readers exist by now, so none misses what another acknowledges
		s.journal.Start()
		o.start(s.journal, s.log)
	}
	s.outlets.Store(&outlets)
	for _, o := range gone {
		o.stop()
		o.reader.Remove()
	}
}

// Stats returns the state of each sink.
func (s *Stream) Stats() (all []telemetry.SinkStats) {
	for _, o := range *s.outlets.Load() {
		all = append(all, o.stats())
	}
	return all
}

// Warnings says what an operator should fix before events are lost.
func (s *Stream) Warnings() []string { return warnings(s.journal.Stats()) }

// Close lets the working sinks catch up until ctx ends. It returns an error if the remaining events are not on disk.
func (s *Stream) Close(ctx context.Context) error {
	for ctx.Err() == nil && slices.ContainsFunc(s.Stats(), func(st telemetry.SinkStats) bool { return st.Pending > 0 && st.Error == "" }) {
		time.Sleep(5 * time.Millisecond)
	}
	for _, o := range *s.outlets.Load() {
		o.stop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	return s.journal.Close(ctx)
}
