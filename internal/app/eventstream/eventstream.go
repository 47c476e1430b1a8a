// Package eventstream turns what happens in the gateway into events, and delivers them to Kafka and webhooks.
package eventstream

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"path/filepath"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/listeners"
	"weir/internal/app/reloader"
	"weir/internal/app/sinks"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/control/overlay"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
	"weir/internal/usage"
	"weir/internal/usage/journal"
	"weir/internal/usage/recorder"
)

const (
	closeTimeout    = 2 * time.Second // for working sinks to catch up at a stop, within shutdown_timeout
	maxChangedPaths = 100             // in one event
	maxLeftEvents   = 100             // listed in the response to a resend
)

// Sources are where events come from.
type Sources struct {
	Gateway      *gateway.Gateway
	Config       *reloader.Reloader
	Usage        *recorder.Recorder
	Certificates *listeners.Certificates
}

// Stream is the component.
type Stream struct {
	component.Base
	process      component.Process
	certificates *listeners.Certificates
	events       *events.Stream
}

// New subscribes to the sources. It touches neither disk nor network.
func New(p component.Process, from Sources, all *sinks.Registry) *Stream {
	o := journal.Options{MaxBytes: int64(p.Conf.Events.Journal), Log: p.Log}
	if dir := p.Conf.Node.DataDir; dir != "" {
		o.Dir = filepath.Join(dir, "events")
	}
	s := &Stream{process: p, certificates: from.Certificates, events: events.New(p.Conf.Node.Name, o)}
	from.Gateway.Pools.Changed = s.events.EndpointChanged
	from.Config.OnChange(s.emitChange)
	from.Usage.OnFlush(func(r usage.Record) { s.events.Counted(r, from.Config.Conf().Events.Quiet) })
	from.Usage.Minutes("events", s.events.Minute)
	all.Add(s.events.Stats)
	all.AddAlertWarnings(s.events.Warnings)
	all.AddAlertWarnings(s.heldWarnings)
	return s
}

// Emit publishes an event of another component.
func (s *Stream) Emit(e event.Event, data events.Data) { s.events.Emit(e, data) }

// EmitAll publishes any number of events, and waits for the journal's disk.
func (s *Stream) EmitAll(ctx context.Context, all iter.Seq2[event.Event, events.Data]) {
	s.events.EmitAll(ctx, all)
}

// JournalWarnings says what an operator should fix before events are lost.
func (s *Stream) JournalWarnings() []string { return s.events.Warnings() }

// Held returns the sinks with events that keep failing, and the removed sinks that have left events.
func (s *Stream) Held() []events.Held { return s.events.Held() }

func (s *Stream) heldWarnings() (all []string) {
	for _, held := range s.Held() {
		all = append(all, held.Text)
	}
	return all
}

// Prepare reads the sinks' TLS files. It opens no connection.
func (s *Stream) Prepare(conf *config.Config) (component.Change, error) {
	targets, err := Targets(conf, s.process.Log)
	if err != nil {
		return component.Change{}, err
	}
	change := component.Change{Commit: func() { s.events.Use(targets) }}
	for _, warning := range s.events.RemovalWarnings(targets) {
		change.Warnings = append(change.Warnings, config.Fault{Message: "events: " + warning})
	}
	return change, nil
}

// Routes implements component.Component.
func (s *Stream) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.ListEvents, func(_ *api.Call, q api.EventsQuery) ([]event.Event, error) {
			return s.events.Recent(q.Types, q.Limit.Int()), nil
		}),
		api.Handle(api.ListSetAside, s.listSetAside),
		api.Handle(api.ResendSetAside, s.resend),
		api.Handle(api.DiscardSetAside, s.discard),
	}
}

func (s *Stream) listSetAside(_ *api.Call, q api.SetAsideQuery) (api.SetAsideList, error) {
	found, err := s.events.SetAside(events.Selection{Sink: q.Sink, IDs: q.IDs})
	return setAsideList(found, q.Limit.Int()), withStatus(err)
}

func (s *Stream) resend(call *api.Call, q api.SetAsideChoice) (api.Resent, error) {
	ctx, cancel := context.WithTimeout(call.Context(), api.ResendTimeout)
	defer cancel()
	delivered, left, err := s.events.Resend(ctx, events.Selection{Sink: q.Sink, IDs: q.IDs})
	call.Audit("delivered", delivered)
	return api.Resent{Delivered: delivered, Left: setAsideList(left, maxLeftEvents)}, withStatus(err)
}

func (s *Stream) discard(call *api.Call, q api.SetAsideChoice) (api.Discarded, error) {
	ctx, cancel := context.WithTimeout(call.Context(), api.ResendTimeout)
	defer cancel()
	discarded, err := s.events.Discard(ctx, events.Selection{Sink: q.Sink, IDs: q.IDs})
	call.Audit("discarded", discarded)
	return api.Discarded{Discarded: discarded}, withStatus(err)
}

// setAsideList counts all events, and lists the first limit.
func setAsideList(found []events.SinkEvents, limit int) api.SetAsideList {
	list := api.SetAsideList{Events: []api.SetAsideEvent{}}
	for _, part := range found {
		list.Total += len(part.Events)
		list.Events = appendEvents(list.Events, part, part.Events, limit)
		list.RetryingTotal += len(part.Retrying)
		list.Retrying = appendEvents(list.Retrying, part, part.Retrying, limit)
	}
	return list
}

// appendEvents appends a sink's events until list has limit.
func appendEvents(list []api.SetAsideEvent, of events.SinkEvents, all []events.SetAside, limit int) []api.SetAsideEvent {
	for _, e := range all[:min(len(all), limit-len(list))] {
		list = append(list, api.SetAsideEvent{
			Sink:        of.Sink,
			Event:       e.Event,
			Reason:      e.Reason,
			Since:       e.Since.UTC(),
			Queued:      e.Queued,
			SinkRemoved: of.Removed,
		})
	}
	return list
}

// withStatus makes a 404 of an unknown sink or event, and a 503 of a sink that is busy.
func withStatus(err error) error {
	if errors.Is(err, events.ErrNoSuchItem) {
		return &api.Problem{Status: http.StatusNotFound, Detail: err.Error()}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &api.Problem{Status: http.StatusServiceUnavailable, Detail: err.Error()}
	}
	return err
}

// emitChange names what has changed but leaves out the values, which may be secrets.
func (s *Stream) emitChange(subject, id string, c overlay.Change) {
	paths := []string{}
	for _, d := range c.Diff[:min(len(c.Diff), maxChangedPaths)] {
		paths = append(paths, d.Path)
	}
	data := events.Data{"action": c.Action, "who": c.Who, "note": c.Note, "paths": paths}
	if c.ID != 0 {
		data["revision"] = c.ID
	} else {
		data["hash"] = c.Config
	}
	s.events.Emit(event.Event{Type: event.ConfigChanged, Subject: subject, ID: id, Time: c.Time}, data)
}

// Run reports each served certificate whose expiry changes, whether by ACME, a new file or a reload.
func (s *Stream) Run(ctx context.Context) {
	var known map[string]time.Time
	for {
		served := map[string]time.Time{}
		for _, c := range s.certificates.Expiries() {
			served[c.Name] = c.NotAfter
			if was, ok := known[c.Name]; ok && !was.Equal(c.NotAfter) {
				data := events.Data{"not_after": c.NotAfter, "previous_not_after": was}
				s.events.Emit(event.Event{Type: event.CertificateRenewed, Subject: c.Name}, data)
			}
		}
		known = served
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}
}

// Shutdown delivers or saves the last events.
func (s *Stream) Shutdown() []component.Step {
	return []component.Step{{In: component.Flush, Do: func(d component.Deadline) error {
		ctx, cancel := d.Brief().Context(0, closeTimeout)
		defer cancel()
		if err := s.events.Close(ctx); err != nil {
			s.process.Log.Error("some events were neither delivered nor saved", "error", err)
		}
		for _, sink := range s.events.Stats() {
			if sink.Pending > 0 {
				s.process.Log.Warn("some events were not delivered: start weir with the same node.data_dir to send them",
					"sink", sink.Name, "events", sink.Pending)
			}
		}
		return nil
	}}}
}
