package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"

	"weir/admin"
	"weir/balancer"
	"weir/config"
	"weir/fleet"
	"weir/gateway"
	"weir/strict"
	"weir/telemetry"
)

// Options configures Run.
type Options struct {
	Source     config.Source
	Version    string
	LocalAdmin string             // a second address for the admin API, without TLS; optional
	Ready      func(admin string) // called with the admin address once requests are served; optional
}

// Run serves until ctx ends or a signal stops it.
func Run(ctx context.Context, o Options) error {
	known, _ := os.Stat(o.Source.Name) // Load reports a missing file
	conf, err := o.Source.Load()
	if err != nil {
		return err
	}
	if path := os.Getenv("WEIR_CPUPROFILE"); path != "" { // default.pgo is made this way
		f, err := os.Create(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a, err := newApp(ctx, conf, o, os.Stderr)
	if err != nil {
		return err
	}

	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)
	hangups := make(chan struct{}, 1)
	started := make(chan error, 1)
	a.tasks.Go(func() { started <- a.start(conf) }) // startup may wait for a disk, and signals must not
	timeout := func() time.Duration { return cmp.Or(a.conf.Load(), conf).ShutdownTimeout }
	for {
		select {
		case err := <-started:
			if err == nil && o.LocalAdmin != "" {
				err = a.admin.serveLocal(o.LocalAdmin)
			}
			if err != nil {
				return errors.Join(err, a.stop(0))
			}
			a.announce(conf, o)
			a.alerts.Start()
			a.tasks.Go(func() { a.overview.Run(ctx) })
			a.tasks.Go(func() { a.gw.Run(ctx) })
			a.tasks.Go(func() { a.followStore(ctx) })
			go a.followQuotas() // abandoned if Redis hangs
			a.tasks.Go(a.rememberGateways)
			go a.analytics.Run(ctx) // abandoned if the disk hangs
			a.tasks.Go(func() { a.watchCertificates(ctx) })
			a.tasks.Go(func() { a.secrets.Run(ctx) })
			a.tasks.Go(func() { a.onHangups(hangups) })
			if o.Source.Text == nil {
				a.tasks.Go(func() { config.Watch(ctx, o.Source.Name, known, a.fileChanged) })
			}
		case <-ctx.Done():
			return a.stopOn(signals, cancel, timeout())
		case s := <-signals:
			if s != syscall.SIGHUP {
				a.log.Info("stopping", "signal", s.String(), "timeout", timeout())
				return a.stopOn(signals, cancel, timeout())
			}
			select {
			case hangups <- struct{}{}:
			default: // the pending reload will see this change too
			}
		}
	}
}

// start applies the first configuration and the stored changes. The sockets accept connections once it returns.
func (a *app) start(conf *config.Config) error {
	a.starting.Add(1)
	defer a.starting.Done()
	a.warn(conf)
	a.loading.Lock()
	err := a.apply(conf)
	a.loading.Unlock()
	if err != nil {
		return err
	}
	ctx, cancel := a.patience()
	defer cancel()
	a.startStore(ctx)
	a.applyStore()
	a.fleet.CatchUp(ctx)
	a.usage.Start()
	return nil
}

// newApp connects the parts. It opens no socket.
func newApp(ctx context.Context, conf *config.Config, o Options, logTo io.Writer) (*app, error) {
	a, hub := &app{source: o.Source, ctx: ctx}, telemetry.NewHub()
	a.reloaded.Store(new(telemetry.ConfigInfo))
	a.log, a.level = telemetry.NewLogger(conf.Telemetry.Log.Level, conf.Telemetry.Log.Format, logTo)
	a.connectInflux(hub)
	a.quotas = quotaDir{life: ctx, log: a.log}
	if err := a.quotas.chooseSecret(conf); err != nil {
		return nil, err
	}
	options := gateway.Options{Hub: hub, Log: a.log, HTTP01: a.listeners.http01, OwnUsage: a.ownUsage, Secret: a.quotas.secret}
	if a.fleet = fleet.New(conf, o.Version, a.log); a.fleet != nil {
		options.Fleet = a.fleet.Limits
	}
	a.gw = gateway.New(options)
	a.sinks = append(a.sinks, a.gw.Traces.Stats)
	if err := a.openStore(conf); err != nil {
		return nil, err
	}
	if err := a.openUsage(conf); err != nil {
		return nil, err
	}
	a.openSecrets()
	a.openBilling(conf)
	a.openEvents(conf)
	if err := a.openAnalytics(conf); err != nil {
		return nil, err
	}
	a.openForecasts(conf)
	a.openSimulator()
	a.openAlerts(conf)
	a.openOverview(conf, hub)
	a.listeners = listeners{gw: a.gw, log: a.log, tasks: &a.tasks, starting: &a.starting, sockets: map[string]*socket{}}
	a.listeners.serving.Store(new([]*socket))
	hub.SetSources(telemetry.Sources{
		Pools:         func() []balancer.PoolStats { return a.gw.Snapshot().Pools.Stats() },
		Gates:         func() []telemetry.GateStats { return a.gw.Snapshot().Pools.GateStats() },
		Load:          a.gw.Pools.Load.Stats,
		Pacings:       func() []telemetry.PacingStats { return a.gw.Snapshot().Shaping.Stats() },
		Switches:      func() []telemetry.SwitchStats { return a.gw.Snapshot().Switches.Stats() },
		Cache:         a.gw.Cache.Stats,
		Limiters:      func() []telemetry.LimiterStats { return a.gw.Snapshot().Policies.Stats() },
		LimiterMemory: func() (int64, int64) { return a.gw.Snapshot().Policies.Memory() },
		Tokens:        a.gw.TokenStats, AccessLogDropped: a.gw.AccessLogDropped,
		Cluster: a.fleet.Stats, Connections: a.listeners.stats, Certificates: a.listeners.certificates,
		Config: a.configInfo, Control: a.controlStats, Sinks: a.sinkStats, Usage: a.usage.Stats, Analytics: a.analyticsStats, Alerts: a.firingAlerts,
		Store: func() (telemetry.StoreStats, bool) {
			st, ok := a.gw.Policies.StoreStats()
			return telemetry.StoreStats{Up: st.Up, Calls: st.Calls, Failed: st.Errors, Dropped: st.Dropped,
				Bounds: strict.Bounds[:], Latency: st.Latency[:], LatencySum: st.LatencySum}, ok
		},
	})
	a.admin = adminSocket{server: admin.New(controller{a}, admin.Options{}), tasks: &a.tasks, starting: &a.starting,
		options: admin.Options{Log: a.log, Metrics: hub.Handler(), Version: o.Version}}
	return a, nil
}

func (a *app) announce(conf *config.Config, o Options) {
	for _, l := range conf.Listeners {
		a.log.Info("listening", "listener", l.Name, "address", a.listeners.sockets[l.Address].ln.Addr().String(), "tls", l.TLS)
	}
	address := a.admin.now.Load().ln.Addr().String()
	a.log.Info("ready", "version", o.Version, "admin", address, "config", a.reloaded.Load().Hash,
		"routes", len(conf.Routes), "pools", len(conf.Pools), "policies", len(conf.Policies), "file", a.source.Name)
	if o.Ready != nil {
		o.Ready(address)
	}
}

// onHangups handles SIGHUP until the gateway stops.
func (a *app) onHangups(hangups <-chan struct{}) {
	for {
		select {
		case <-a.ctx.Done():
			return
		case <-hangups:
			a.reopenAccessLog() // log rotation must work even if the reload fails
			a.reload("SIGHUP")  //nolint:errcheck // it has logged why
		}
	}
}

// Time allowed beyond shutdown_timeout for cleaning up.
const (
	stopGrace   = time.Second            // in all; the first 300 ms are Drain's
	adminGrace  = 100 * time.Millisecond // for answers of the admin API
	countsGrace = 100 * time.Millisecond // to hand over the last counts
	storeGrace  = 50 * time.Millisecond  // to close the control store
	fleetGrace  = 500 * time.Millisecond // to say goodbye to the other gateways, meanwhile
	diskGrace   = 500 * time.Millisecond // for the last write
)

// handOverTimeout bounds the wait for a gateway that is still reading the counts.
const handOverTimeout = 5 * time.Second

// stopOn stops the gateway within timeout plus stopGrace. A second Ctrl-C returns at once.
func (a *app) stopOn(signals <-chan os.Signal, cancel func(), timeout time.Duration) error {
	done := make(chan error, 1)
	go func() {
		err := a.stop(timeout)
		cancel()
		a.tasks.Wait()
		done <- err
	}()
	late := time.After(timeout + stopGrace)
	for {
		select {
		case err := <-done:
			return err
		case <-late:
			err := errors.New("stopped after shutdown_timeout, before everything had ended: a disk or a peer does not answer")
			a.log.Error("stopped too early", "error", err)
			return err
		case s := <-signals:
			if s == syscall.SIGINT {
				return errors.New("stopped before requests in flight had finished")
			}
		}
	}
}

// stop turns unready, closes the listeners and lets requests finish within timeout. It takes mu only after that, because a reload may
// hold it.
func (a *app) stop(timeout time.Duration) error {
	end := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()
	if a.stopped.Swap(true) {
		return nil
	}
	awaitAlerts := a.closeAlerts(end)
	awaitStore := a.closeStore()
	if f := a.impatient.Load(); f != nil {
		(*f)() // a reload that waits for the disk fails
	}
	left := a.listeners.drain(ctx, *a.listeners.serving.Load())
	a.closeInflux(end)
	a.admin.now.Load().close(max(min(time.Until(end), time.Second), adminGrace)) // what it would grant from now on would be forgotten
	a.admin.local.close(adminGrace)
	awaitUsage := a.closeUsage(end)
	if err := a.fleet.HandOver(max(min(time.Until(end), handOverTimeout), countsGrace)); err != nil {
		a.log.Warn("what this gateway spent in its last moments may not count at the others until it returns", "error", err)
	}
	defer a.saveAnalytics(end)()
	gone := make(chan error, 1)
	go func() {
		awaitStore(max(min(time.Until(end), time.Second), storeGrace)) // a Raft leader needs the fleet to hand over
		a.retire(awaitUsage)
		awaitAlerts()
		gone <- a.fleet.Leave(max(min(time.Until(end), time.Second), fleetGrace))
	}()
	last, cancelLast := context.WithTimeout(context.Background(), max(time.Until(end), diskGrace))
	defer cancelLast()
	unsaved := a.gw.Policies.Quotas.Close(last)
	awaitUsage()
	if err := <-gone; err != nil {
		a.log.Warn("some gateways were not told that this one is leaving; they will mark it dead in a few seconds", "error", err)
	}
	if unsaved != nil {
		a.log.Error("some quota usage was not saved", "error", unsaved)
	}
	if !lockBefore(last, &a.mu) {
		return errors.Join(unsaved, errors.New("a reload was under way and did not end within shutdown_timeout"))
	}
	defer a.mu.Unlock()
	a.listeners.drain(last, *a.listeners.serving.Load()) // those that a last reload has added
	a.gw.Close()
	a.admin.now.Load().close(adminGrace) // one that a last reload has opened
	if a.access != nil {
		a.access.Close() //nolint:errcheck // its writer has logged why
	}
	a.closeEvents(end)
	a.flushTraces(last)
	if left > 0 {
		return errors.Join(unsaved, fmt.Errorf("%d connections were cut after shutdown_timeout", left))
	}
	if a.conf.Load() != nil && unsaved == nil {
		a.log.Info("stopped")
	}
	return unsaved
}

// lockBefore locks mu, unless ctx ends before it can.
func lockBefore(ctx context.Context, mu *sync.Mutex) bool {
	for !mu.TryLock() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(5 * time.Millisecond):
		}
	}
	return true
}
