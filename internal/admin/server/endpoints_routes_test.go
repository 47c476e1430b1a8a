package server_test

import (
	"context"
	"slices"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/monitor/analytics"
	"weir/internal/telemetry/event"
)

// untyped lets a stub respond with any value, such as the arguments that it got.
func untyped[Request, Response any](e api.Endpoint[Request, Response]) api.Endpoint[Request, any] {
	return api.Endpoint[Request, any](e)
}

// accept returns a route that accepts every valid request, and sends an empty response.
func accept[Request, Response any](e api.Endpoint[Request, Response]) api.Route {
	return api.Handle(e, func(*api.Call, Request) (empty Response, _ error) { return empty, nil })
}

// routes connects the endpoints to the methods of c.
func routes(c *gateway) []api.Route {
	return slices.Concat(gatewayRoutes(c), limitRoutes(c), settingRoutes(c), analyticsRoutes(c), plainRoutes())
}

func gatewayRoutes(c *gateway) []api.Route {
	return []api.Route{
		api.Show(untyped(api.ListRoutes), c.Routes),
		api.Handle(untyped(api.ListPools), func(*api.Call, api.PoolsQuery) (any, error) { return c.Pools(), nil }),
		api.Show(untyped(api.GetCluster), c.Cluster),
		api.Show(untyped(api.GetRedis), c.Redis),
		api.Show(untyped(api.GetSinks), c.Sinks),
		api.Show(untyped(api.GetConfig), c.Config),
		api.Show(untyped(api.GetStatus), c.Status),
		api.Show(untyped(api.GetHistory), c.Traffic),
		api.HandleReport(api.GetUsage, c.UsageReport),
		api.HandleReport(api.GetInvoices, c.Invoices),
		api.Readiness(func() string { return c.unready }),
		api.Handle(untyped(api.Explain), func(_ *api.Call, x api.ExplainCall) (any, error) {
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
		api.Handle(untyped(api.Reload), func(call *api.Call, _ api.None) (any, error) { return c.Reload(call.Write) }),
		api.Handle(untyped(api.PurgeCache), func(call *api.Call, p api.Purge) (any, error) {
			return c.Purge(call.Write.Who, p.By, p.Value)
		}),
		api.Handle(api.ListEvents, func(_ *api.Call, q api.EventsQuery) ([]event.Event, error) {
			return c.Events(q.Types, q.Limit.Int()), nil
		}),
	}
}

func limitRoutes(c *gateway) []api.Route {
	return []api.Route{
		api.CheckRoute(c),
		api.Handle(untyped(api.GetSpending), func(_ *api.Call, q api.SpendingQuery) (any, error) {
			if q.Key == "" {
				return c.Summary(), nil
			}
			return c.Usage(q.Key)
		}),
		api.Handle(untyped(api.ResetKey), func(call *api.Call, p api.ResetRequest) (any, error) {
			name, view, err := c.ResetKey(call.Write, p.Key)
			call.Audit("key", name)
			return view, err
		}),
		api.Handle(untyped(api.ListKeys), func(call *api.Call, q api.KeysQuery) (any, error) {
			keys, unreachable, err := c.Keys(q.Policy, q.Fullest(), q.Limit.Int())
			call.SetUnreachable(unreachable)
			return keys, err
		}),
	}
}

func settingRoutes(c *gateway) []api.Route {
	return slices.Concat(
		[]api.Route{api.Show(api.ListSources, c.Sources)},
		api.Policies.Routes(itemSource(c, policyView)),
		api.Switches.Routes(itemSource(c, switchView)),
		api.BackpressureRoutes(c, func(b api.Backpressure) api.Backpressure { return b }),
		api.DrainRoutes(c.Drain, nil),
		[]api.Route{accept(api.GetDrain)},
		api.HistoryRoutes(c),
	)
}

func analyticsRoutes(c *gateway) []api.Route {
	return []api.Route{
		api.Handle(api.ListAnomalies, func(_ *api.Call, q api.AnomaliesQuery) (analytics.Report, error) {
			return q.Select(c.Anomalies()), nil
		}),
		api.Handle(untyped(api.GetForecast), func(call *api.Call, q api.ForecastQuery) (any, error) {
			return c.Forecast(call.Context(), q.Policy, q.Key, q.Route, q.Limit.Int())
		}),
		api.Handle(untyped(api.Simulate), func(call *api.Call, s api.Simulation) (any, error) {
			return c.Simulate(call.Context(), s.Policy, s.Limit, s.Burst, s.Last)
		}),
	}
}

// plainRoutes returns the routes of which only the roles are tested here.
func plainRoutes() []api.Route {
	return []api.Route{
		api.BackupRoute(func(context.Context) (*control.Backup, bool, error) { return &control.Backup{}, true, nil }),
		accept(api.GetControl),
		accept(api.RestoreStore),
		accept(api.AcceptStore),
		accept(api.MarkAnomaly),
		accept(api.UnmarkAnomaly),
		accept(api.ListPlannedEvents),
		accept(api.AnnounceEvent),
		accept(api.CancelEvent),
		accept(api.StepReplay),
		accept(api.GetAlerts),
		accept(api.TestAlert),
		accept(api.ListSilences),
		accept(api.CreateSilence),
		accept(api.DeleteSilence),
	}
}
