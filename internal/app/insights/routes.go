package insights

import (
	"weir/internal/admin/api"
	"weir/internal/monitor/analytics"
)

// Routes implements component.Component.
func (in *Insights) Routes() []api.Route {
	annotate := in.from.Config.Annotate
	return []api.Route{
		api.Handle(api.ListAnomalies, func(_ *api.Call, q api.AnomaliesQuery) (analytics.Report, error) {
			return q.Select(in.engine.Report()), nil
		}),
		api.Handle(api.GetAnomaly, func(_ *api.Call, p api.IDPath) (analytics.Chart, error) { return in.engine.Chart(p.ID) }),
		api.Do(api.MarkAnomaly, func(c *api.Call, p api.IDPath) error {
			return annotate(c.Write, "mark wrong", "anomaly "+p.ID, in.engine.MarkWrong(p.ID))
		}).WithPreview(),
		api.Do(api.UnmarkAnomaly, func(c *api.Call, p api.IDPath) error {
			return annotate(c.Write, "unmark", "anomaly "+p.ID, analytics.Unmark(p.ID))
		}).WithPreview(),
		api.Show(api.ListPlannedEvents, func() []analytics.Event { return in.engine.Report().Events }),
		api.Do(api.AnnounceEvent, func(c *api.Call, x api.PlannedEvent) error {
			return annotate(c.Write, "announce", "planned event "+x.Name, in.engine.Announce(x.Body))
		}),
		api.Do(api.CancelEvent, func(c *api.Call, p api.EventPath) error {
			return annotate(c.Write, "cancel", "planned event "+p.Name, analytics.Cancel(p.Name))
		}),
		api.Do(api.StepReplay, func(c *api.Call, _ api.None) error { return in.engine.Step(c.Context()) }),
		api.Handle(api.GetForecast, in.forecast),
	}
}
