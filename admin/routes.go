package admin

import (
	"cmp"
	"fmt"
	"slices"

	"weir/alerts"
	"weir/analytics"
	"weir/internal/api"
	"weir/internal/observe/event"
)

// routes connects the endpoints to the methods of c.
func routes(c Controller) []api.Route {
	return slices.Concat(gatewayRoutes(c), limitRoutes(c), settingRoutes(c), storeRoutes(c), analyticsRoutes(c), alertRoutes(c))
}

func gatewayRoutes(c Controller) []api.Route {
	return []api.Route{
		api.Show(api.ListRoutes.Untyped(), c.Routes),
		api.Show(api.ListPools.Untyped(), c.Pools),
		api.Show(api.GetCluster.Untyped(), c.Cluster),
		api.Show(api.GetRedis.Untyped(), c.Redis),
		api.Show(api.GetSinks.Untyped(), c.Sinks),
		api.Show(api.GetConfig.Untyped(), c.Config),
		api.Show(api.GetStatus.Untyped(), c.Status),
		api.Show(api.GetHistory.Untyped(), c.Traffic),
		api.HandleReport(api.GetUsage, c.UsageReport),
		api.HandleReport(api.GetInvoices, c.Invoices),
		api.Readiness(func() string {
			if ok, why := c.Ready(); !ok {
				return cmp.Or(why, "not ready")
			}
			return ""
		}),
		api.Handle(api.Explain.Untyped(), func(_ *api.Call, x api.ExplainCall) (any, error) {
			view, err := c.Explain(x.Body)
			if err != nil {
				return nil, api.BadRequest(err.Error())
			}
			return view, nil
		}),
		api.Handle(api.Validate, func(_ *api.Call, file api.ConfigFile) (api.Validated, error) {
			warnings, err := c.Validate(file.Name, file.Body)
			if err != nil {
				return api.Validated{}, api.Unprocessable(err)
			}
			return api.Validated{Valid: true, Warnings: warnings}, nil
		}),
		api.Handle(api.Reload.Untyped(), func(call *api.Call, _ api.None) (any, error) { return c.Reload(call.Write) }),
		api.Handle(api.PurgeCache.Untyped(), func(call *api.Call, p api.Purge) (any, error) {
			return c.Purge(call.Write.Who, p.By, p.Value)
		}),
		api.Handle(api.ListEvents, func(_ *api.Call, q api.EventsQuery) ([]event.Event, error) {
			return c.Events(q.Types, q.Limit.Int()), nil
		}),
	}
}

func limitRoutes(c Controller) []api.Route {
	return []api.Route{
		api.CheckRoute(c),
		api.Handle(api.GetSpending.Untyped(), func(_ *api.Call, q api.SpendingQuery) (any, error) {
			if q.Key == "" {
				return c.Summary(), nil
			}
			return c.Usage(q.Key)
		}),
		api.Handle(api.ResetKey.Untyped(), func(call *api.Call, p api.ResetRequest) (any, error) {
			if p.Policy != "" {
				return nil, fmt.Errorf("%w: this server cannot reset a single policy", api.ErrNotFound)
			}
			name, view, err := c.ResetKey(call.Write, p.Key)
			call.Audit("key", name)
			return view, err
		}),
		api.Handle(api.ListKeys.Untyped(), func(call *api.Call, q api.KeysQuery) (any, error) {
			keys, unreachable, err := c.Keys(q.Policy, q.Fullest(), q.Limit.Int())
			call.SetUnreachable(unreachable)
			return keys, err
		}),
	}
}

func settingRoutes(c Controller) []api.Route {
	policies := api.ItemSource[any, any]{
		Open:     func(map[string]string) (api.Items[any, any], error) { return c.Policies(), nil },
		Revision: c.Revision,
	}
	switches := api.ItemSource[any, any]{
		Open:     func(dimensions map[string]string) (api.Items[any, any], error) { return c.Switches(dimensions) },
		Revision: c.Revision,
		Volatile: true,
	}
	return slices.Concat(
		[]api.Route{api.Show(api.ListSources, c.Sources)},
		api.Policies.Untyped().Routes(policies),
		api.Switches.Untyped().Routes(switches),
		api.BackpressureRoutes[any](c, nil),
		api.DrainRoutes(c.Drain),
		api.HistoryRoutes(c),
	)
}

func storeRoutes(c Controller) []api.Route {
	return []api.Route{
		api.BackupRoute(c.BackupStore),
		api.Handle(api.GetControl.Untyped(), func(call *api.Call, q api.ControlQuery) (any, error) {
			return c.Control(call.Context(), q.Local), nil
		}),
		api.Handle(api.RestoreStore.Untyped(), func(call *api.Call, x api.StoreRestore) (any, error) {
			return c.RestoreStore(call.Write, x.Body, x.Force)
		}),
		api.Handle(api.AcceptStore.Untyped(), func(call *api.Call, _ api.None) (any, error) { return c.AcceptStore(call.Write) }),
	}
}

func analyticsRoutes(c Controller) []api.Route {
	return []api.Route{
		api.Handle(api.ListAnomalies, func(_ *api.Call, q api.AnomaliesQuery) (analytics.Report, error) {
			return q.Select(c.Anomalies()), nil
		}),
		api.Do(api.MarkAnomaly, func(call *api.Call, p api.IDPath) error { return c.MarkAnomaly(call.Write, p.ID) }),
		api.Do(api.UnmarkAnomaly, func(call *api.Call, p api.IDPath) error { return c.UnmarkAnomaly(call.Write, p.ID) }),
		api.Show(api.ListPlannedEvents, func() []analytics.Event { return c.Anomalies().Events }),
		api.Do(api.AnnounceEvent, func(call *api.Call, x api.PlannedEvent) error { return c.AnnounceEvent(call.Write, x.Body) }),
		api.Do(api.CancelEvent, func(call *api.Call, p api.EventPath) error { return c.CancelEvent(call.Write, p.Name) }),
		api.Do(api.StepReplay, func(call *api.Call, _ api.None) error { return c.StepReplay(call.Context()) }),
		api.Handle(api.GetForecast.Untyped(), func(call *api.Call, q api.ForecastQuery) (any, error) {
			return c.Forecast(call.Context(), q.Policy, q.Key, q.Route, q.Limit.Int())
		}),
		api.Handle(api.Simulate.Untyped(), func(call *api.Call, s api.Simulation) (any, error) {
			return c.Simulate(call.Context(), s.Policy, s.Limit, s.Burst, s.Last)
		}),
	}
}

func alertRoutes(c Controller) []api.Route {
	return []api.Route{
		api.Show(api.GetAlerts, c.Alerts),
		api.Show(api.ListSilences, func() []alerts.Silence { return c.Alerts().Silences }),
		api.Handle(api.TestAlert, func(call *api.Call, q api.ReceiverQuery) ([]alerts.TestResult, error) {
			return c.TestAlert(call.Context(), q.Receiver)
		}),
		api.Handle(api.CreateSilence, func(call *api.Call, x api.NewSilence) (alerts.Silence, error) {
			return x.Silence, c.Silence(call.Write, x.Silence)
		}),
		api.Handle(api.DeleteSilence, func(call *api.Call, p api.IDPath) (api.Deleted, error) {
			return api.Deleted{Deleted: p.ID}, c.Unsilence(call.Write, p.ID)
		}),
	}
}
