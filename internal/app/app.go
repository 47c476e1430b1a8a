// Package app wires a gateway together from the components below internal/app/component, and runs it. It holds no feature's logic.
//
// [Run] starts the gateway, reloads it and shuts it down. A reload is a transaction: if any component fails to prepare, the
// previous configuration stays active.
package app

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"sync"

	"weir/gateway"
	"weir/internal/app/adminsocket"
	"weir/internal/app/alerting"
	"weir/internal/app/alertrules"
	"weir/internal/app/blocks"
	"weir/internal/app/changes"
	"weir/internal/app/component"
	"weir/internal/app/controlstore"
	"weir/internal/app/counts"
	"weir/internal/app/credit"
	"weir/internal/app/customers"
	"weir/internal/app/dashboard"
	"weir/internal/app/drains"
	"weir/internal/app/eventstream"
	"weir/internal/app/export"
	"weir/internal/app/insights"
	"weir/internal/app/listeners"
	"weir/internal/app/logging"
	"weir/internal/app/membership"
	"weir/internal/app/memory"
	"weir/internal/app/metering"
	"weir/internal/app/penalties"
	"weir/internal/app/proxy"
	"weir/internal/app/refusallog"
	"weir/internal/app/reloader"
	"weir/internal/app/secrets"
	"weir/internal/app/simulator"
	"weir/internal/app/sinks"
	"weir/internal/app/supervisor"
	"weir/internal/app/systemd"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/overview"
	"weir/internal/telemetry"
	"weir/internal/usage/report"
)

// shutdownPhases is the order of a shutdown. Each component says what it does in which phase.
var shutdownPhases = []component.Phase{
	component.Drain,
	component.CloseAdmin,
	component.HandOver,
	component.Save,
	component.Leave,
	component.Quiesce,
	component.Release,
	component.Disconnect,
	component.Flush,
}

// app is a gateway's components, and the few that signals and the startup message need by name.
type app struct {
	process    component.Process
	components component.List
	started    chan struct{} // process.Started
	beginStop  func()        // ends process.Stopping

	config    *reloader.Reloader
	logs      *logging.Logs
	listeners *listeners.Listeners
	admin     *adminsocket.Socket
	requests  *proxy.Proxy
	service   *supervisor.Supervisor
}

// newApp builds the components for a first configuration. It opens no socket.
func newApp(life context.Context, from origin, o Options, logTo io.Writer) (*app, error) {
	conf := from.conf
	log, level := telemetry.NewLogger(conf.Telemetry.Log.Level, conf.Telemetry.Log.Format, logTo)
	memoryLimit := memory.New(log)
	identity, err := counts.ReadIdentity(conf, log)
	if err != nil {
		return nil, err
	}
	a := &app{started: make(chan struct{})}
	p := component.Process{Conf: conf, Version: o.Version, Log: log, Life: life, Started: a.started, Tasks: new(sync.WaitGroup)}
	p.Stopping, a.beginStop = context.WithCancel(life)
	// In a fleet, a refused client goes to another gateway. Only weir.socket makes it wait for this one.
	p.Sockets = systemd.Inherit(!conf.Cluster.Enabled)
	p.Unready = func() string { return a.requests.Unready() }
	a.process = p

	// The request path, and the cluster that it shares its counts with.
	var usage *metering.Metering // needs the gateway, which needs its reports
	hub := telemetry.NewHub()
	certificates := listeners.NewCertificates(p)
	cluster := fleet.New(conf, o.Version, log)
	options := gateway.Options{Hub: hub, Log: log, HTTP01: certificates.HTTP01, Secret: identity.Secret}
	options.OwnUsage = func(payer map[string]string, q url.Values) (*report.Report, error) { return usage.OwnUsage(payer, q) }
	if cluster != nil {
		options.Fleet = cluster.Limits
	}
	gw := gateway.New(options)
	if cluster != nil {
		gw.Pools.Permits = cluster.Permits
	}
	requests := proxy.New(gw, cluster, log)
	a.requests = requests

	// The configuration: the file, with the control store over it.
	store, err := controlstore.Open(p, cluster)
	if err != nil {
		return nil, err
	}
	counters, err := counts.New(p, counts.Sources{Gateway: gw, Fleet: cluster, Store: store.Control(), Identity: identity})
	if err != nil {
		return nil, err
	}
	a.config = reloader.New(p, reloader.Options{
		Source:     o.Source,
		File:       from.file,
		Delivery:   from.secret,
		Gateway:    gw,
		Fleet:      cluster,
		Store:      store.Control(),
		Quotas:     counters.Dir,
		Secret:     identity.Secret,
		PrepareAll: func(conf *config.Config) (component.Change, error) { return a.components.Prepare(conf) },
		Validate:   Validate,
		Separate:   store.Separate,
	})
	store.SetApplier(a.config)
	certificates.ShareThrough(store.Control())
	a.service = supervisor.New(p, a.config.LastReload)

	// What the gateway records and reports.
	allSinks := new(sinks.Registry)
	exporters := export.New(p, hub, gw.Traces, allSinks)
	if usage, err = metering.New(p, gw, cluster, identity.Secret, allSinks); err != nil {
		return nil, err
	}
	events := eventstream.New(p, eventstream.Sources{
		Gateway:      gw,
		Config:       a.config,
		Usage:        usage.Recorder(),
		Certificates: certificates,
	}, allSinks)
	refused := refusallog.New(p, refusallog.Sources{Gateway: gw, Fleet: cluster, Secret: identity.Secret})
	callers := customers.New(p, customers.Sources{
		Gateway:  gw,
		Fleet:    cluster,
		Config:   a.config,
		Store:    store,
		Invoices: usage.Invoices,
		History:  usage.PlanHistory,
		Refusals: refused.OfCustomer,
		Emit:     events.Emit,
		EmitAll:  events.EmitAll,
	})
	wallets := credit.New(p, credit.Sources{Gateway: gw, Fleet: cluster, Config: a.config, Store: store, Customers: callers})
	callers.SetCredit(wallets)
	usage.DoubtCustomers = callers.Doubt
	usage.SharesCustomers = store.Shared
	usage.EmitAll = events.EmitAll
	requests.RequireReady(func() string {
		return cmp.Or(a.config.Unready(), usage.Unready(), callers.Unready(), certificates.Unready())
	})
	analysis, err := insights.New(p, insights.Sources{
		Gateway: gw,
		Fleet:   cluster,
		Config:  a.config,
		Store:   store.Control(),
		Usage:   usage.Recorder(),
	})
	if err != nil {
		return nil, err
	}
	secretFiles := secrets.New(log, a.config, store.CheckSecrets, requests, usage, store)
	requests.LearnPoliciesBy(a.config.LearnPolicies)
	drift := new(dashboard.Drift)
	var live *dashboard.Dashboard // It reads the conditions, and the rules read its keys.
	rules := alertrules.New(alertrules.Sources{
		Conf:         a.config.Conf,
		Gateway:      gw,
		Fleet:        cluster,
		Forecasts:    analysis.Forecasts(),
		MissingPlan:  callers.DescribeMissingPlan,
		OverLimit:    func() []overview.Key { return live.Board().OverLimit() },
		Anomalies:    analysis.Anomalies,
		ControlStore: store.Self,
		Secrets:      secretFiles.Problems,
		Sinks:        allSinks.Stats,
		HeldEvents:   events.Held,
		IsReceiver:   alerting.IsReceiver,
		Journals:     map[string]func() []string{"usage": usage.Recorder().JournalWarnings, "events": events.JournalWarnings},
		UsageGaps:    usage.Gaps,
		Certificates: certificates.Served,
		ACMEFailure:  certificates.ACMEFailure,
		Counts:       counters.Conditions,
		Drift:        drift.Conditions,
		Exposures:    a.config.Exposures,
		KeptFiles:    a.config.KeptFiles,
		LastReload:   a.config.LastReload,
	})
	alerts := alerting.New(p, alerting.Sources{
		Conditions: rules.Conditions,
		Gateway:    gw,
		Fleet:      cluster,
		Config:     a.config,
		Store:      store.Control(),
	}, allSinks)
	live = dashboard.New(p, dashboard.Sources{
		Store:      store.Self,
		Gateway:    gw,
		Fleet:      cluster,
		Hub:        hub,
		Config:     a.config,
		Forecasts:  analysis.Forecasts(),
		TopUps:     wallets,
		Conditions: alerts.Holding,
		Outages:    rules.Outages,
		Drift:      drift,
		Warnings: []dashboard.WarningSource{
			{Name: "control", List: store.Warnings},
			{Name: "sinks", List: func() []string { return allSinks.Warnings(alerting.IsReceiver) }},
			{Name: "redis", List: requests.RedisWarnings},
			{Name: "customers", List: callers.Warnings},
			{Name: "systemd", List: a.service.Warnings},
			{Name: "counts", List: counters.Warnings},
			{Name: "credit", List: wallets.Warnings},
			{Name: "certificates", List: certificates.Warnings},
		},
	})
	callers.SetLimits(live.Board().CustomerLimits)

	draining := drains.New(p, gw, cluster, a.config)
	a.logs = logging.New(log, level, gw)
	a.admin = adminsocket.New(p, hub.Handler(), o.LocalAdmin)
	a.listeners = listeners.New(p, gw, certificates)
	a.components = component.List{
		counters.Backup(),              // is read before the join, so that the peers get whole counts
		membership.New(p, cluster, gw), // joins before the store starts, which may need the peers
		store,
		exporters,
		events,
		alerts,
		callers,
		wallets,
		blocks.New(gw, a.config, store.Control()),
		a.config, // compiles and loads quotas, so the cheap refusals come before it
		usage,    // starts after events has subscribed
		counters,
		penalties.New(p, penalties.Sources{Gateway: gw, Fleet: cluster, Config: a.config, Reset: live.Board().ApplyReset, Emit: events.Emit}),
		refused,
		requests,
		changes.New(a.config, gw, draining),
		draining,
		simulator.New(gw, cluster, a.config),
		analysis,
		live,
		allSinks,
		secretFiles,
		memoryLimit,
		a.service,
		a.logs,
		a.listeners,
		a.admin,
		certificates, // last, because new certificates can't be undone
	}
	routes := a.components.Routes()
	for i, route := range routes {
		routes[i] = route.WithReachCheck(a.config.CheckReach)
	}
	a.admin.SetRoutes(routes)
	if from.secret != nil {
		from.useLog(log)
		a.admin.SetReport(from.secret.Report)
	}
	hub.SetSources(a.components.Sources())
	return a, nil
}
