package app

import (
	"context"

	"weir/admin"
	"weir/analytics"
	"weir/control"
	"weir/telemetry"
)

func (c controller) Anomalies() analytics.Report { return c.a.analytics.Report() }

func (c controller) StepReplay(ctx context.Context) error { return c.a.analytics.Step(ctx) }

func (c controller) MarkAnomaly(w *admin.Write, id string) error {
	return c.a.annotate(w, "mark wrong", "anomaly "+id, c.a.analytics.MarkWrong(id))
}

func (c controller) UnmarkAnomaly(w *admin.Write, id string) error {
	return c.a.annotate(w, "unmark", "anomaly "+id, analytics.Unmark(id))
}

func (c controller) AnnounceEvent(w *admin.Write, event analytics.Event) error {
	return c.a.annotate(w, "announce", "planned event "+event.Name, c.a.analytics.Announce(event))
}

func (c controller) CancelEvent(w *admin.Write, name string) error {
	return c.a.annotate(w, "cancel", "planned event "+name, analytics.Cancel(name))
}

// annotate commits entries that are no part of the configuration.
func (a *app) annotate(w *admin.Write, action, detail string, edit control.Edit) error {
	commit, err := a.store.Change(w.Context, a.commitOf(w, action, detail), edit)
	if commit != nil {
		a.applyStore()
		w.SetRevision(commit.Revision)
	}
	return err
}

func (a *app) analyticsStats() telemetry.AnalyticsStats {
	r := a.analytics.Report()
	return telemetry.AnalyticsStats{Series: r.Series, Open: len(a.analytics.Current()), Incomplete: uint64(r.Missing)}
}
