package app

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"weir/config"
	"weir/events"
	"weir/internal/event"
	"weir/overlay"
	"weir/usage"
	"weir/usage/journal"
)

const (
	eventsGrace     = 2 * time.Second // for working sinks to catch up at a stop, within shutdown_timeout
	maxChangedPaths = 100
)

func (c controller) Events(types event.Filter, limit int) []event.Event {
	return c.a.events.Recent(types, limit)
}

func (a *app) openEvents(conf *config.Config) {
	o := journal.Options{MaxBytes: int64(conf.Events.Journal), Log: a.log}
	if conf.Node.DataDir != "" {
		o.Dir = filepath.Join(conf.Node.DataDir, "events")
	}
	a.events, a.began = events.New(conf.Node.Name, o), time.Now()
	a.gw.Pools.Changed = a.events.EndpointChanged
	a.usage.OnFlush(func(r usage.Record) { a.events.Counted(r, cmp.Or(a.conf.Load(), conf).Events.Quiet) })
	a.usage.Minutes("events", a.events.Minute)
	a.sinks = append(a.sinks, a.events.Stats)
}

// emitChange names what has changed but leaves out the values, which may be secrets.
func (a *app) emitChange(subject, id string, c overlay.Change) {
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
	a.events.Emit(event.Event{Type: event.ConfigChanged, Subject: subject, ID: id, Time: c.Time}, data)
}

// emitCommits reports the commits that this process wrote, so the fleet reports each once.
// It finds them in the history, because a write that times out may still be committed.
func (a *app) emitCommits(was, now *overlay.Layer) {
	for _, commit := range now.State.History() {
		if commit.Revision > was.State.Revision && commit.Node == now.Base.Node.Name && commit.Time.After(a.began) {
			change, _ := now.Change(commit.Revision)
			a.emitChange("store", commit.ID, change)
		}
	}
}

// watchCertificates reports each served certificate whose expiry changes, whether by ACME, a new file or a reload.
func (a *app) watchCertificates(ctx context.Context) {
	var known map[string]time.Time
	for tick := time.Tick(time.Second); ; {
		serving := map[string]time.Time{}
		for _, c := range a.listeners.certificates() {
			serving[c.Name] = c.NotAfter
			if was, ok := known[c.Name]; ok && !was.Equal(c.NotAfter) {
				a.events.Emit(event.Event{Type: event.CertificateRenewed, Subject: c.Name}, events.Data{"not_after": c.NotAfter, "previous_not_after": was})
			}
		}
		known = serving
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

func (a *app) closeEvents(end time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), min(time.Until(end), eventsGrace))
	defer cancel()
	if err := a.events.Close(ctx); err != nil {
		a.log.Error("some events were neither delivered nor saved", "error", err)
	}
}
