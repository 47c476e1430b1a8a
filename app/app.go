// Package app wires a running gateway together: sockets, certificates, the quota store, the fleet and the admin API.
//
// [Run] starts it, reloads it and shuts it down. A reload is a transaction: if any step fails, the previous configuration stays active.
package app

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/admin"
	"weir/alerts"
	"weir/analytics"
	"weir/analytics/outlook"
	"weir/config"
	"weir/control"
	"weir/events"
	"weir/fleet"
	"weir/gateway"
	"weir/internal/component/alerting"
	"weir/internal/component/eventstream"
	"weir/internal/component/export"
	"weir/internal/secretwatch"
	"weir/overlay"
	"weir/overview"
	"weir/telemetry"
	"weir/telemetry/influx"
	"weir/usage/pgbooks"
	"weir/usage/recorder"
)

// app is a running gateway with its sockets, admin server and watchers.
type app struct {
	source config.Source
	log    *slog.Logger
	level  *slog.LevelVar
	influx influx.Exporter
	gw     *gateway.Gateway
	events *events.Stream
	alerts *alerts.Notifier
	began  time.Time
	fleet  *fleet.Fleet
	store  *control.Store
	tasks  sync.WaitGroup
	ctx    context.Context // ends when the gateway does

	sinks       []func() []telemetry.SinkStats // complete when newApp returns
	usage       *recorder.Recorder
	usageConf   *config.Config // that usage was opened with
	usageDB     *pgbooks.Books // nil without usage.postgres
	usageTarget string         // of usageDB
	secrets     *secretwatch.Watcher
	billing     billing
	replaying   chan struct{} // has one seat
	analytics   *analytics.Engine
	forecasts   *outlook.Outlook
	overview    *overview.Board

	backend  backend        // of store
	starting sync.WaitGroup // holds back connections until the stored changes are in force

	conf      atomic.Pointer[config.Config] // the active configuration
	layer     atomic.Pointer[active]        // conf, with the file and the state that it is made of
	journal   overlay.Journal
	reloaded  atomic.Pointer[telemetry.ConfigInfo]
	stopped   atomic.Bool
	impatient atomic.Pointer[context.CancelFunc] // ends a wait for the disk

	// loading allows one configuration to be prepared at a time. It is never held while waiting for the store.
	loading sync.Mutex
	quotas  quotaDir

	// mu may be held while waiting for a file, but never while waiting for quotas.
	mu            sync.Mutex
	sum           [sha256.Size]byte // of the file when it was last read
	listeners     listeners
	admin         adminSocket
	access        *telemetry.AccessLog
	accessOptions telemetry.AccessLogOptions
}

// warn logs the overrides and warnings of a configuration, and returns the warnings.
func (a *app) warn(conf *config.Config) config.Faults {
	if names := conf.Overrides(); len(names) > 0 {
		a.log.Info("settings are overridden", "by", strings.Join(names, ","))
	}
	warnings := conf.Warnings(time.Now())
	for _, w := range warnings {
		a.logWarning(w)
	}
	return warnings
}

func (a *app) logWarning(w config.Fault) { a.log.Warn("check the configuration", "warning", w.Error()) }

const byWatcher = "file change"

// fileChanged reloads, unless the bytes are those that were loaded last: a reload by API or signal often comes first.
func (a *app) fileChanged() {
	b, err := os.ReadFile(a.source.Name)
	a.mu.Lock()
	same := err == nil && a.sum == sha256.Sum256(b)
	a.mu.Unlock()
	if !same {
		a.reload(byWatcher) //nolint:errcheck // it has logged why
	}
}

// reload is reloadFor without a caller.
func (a *app) reload(cause string) (*Reloaded, error) { return a.reloadFor(&admin.Write{From: cause}) }

// reloadFor loads the file and applies it. After an error, nothing has changed.
func (a *app) reloadFor(w *admin.Write) (*Reloaded, error) {
	a.loading.Lock() // else an older file could come in force last
	defer a.loading.Unlock()
	if b, err := os.ReadFile(a.source.Name); err == nil {
		a.mu.Lock()
		a.sum = sha256.Sum256(b)
		a.mu.Unlock()
	}
	who, was := cmp.Or(w.Who, w.From), a.layer.Load().Base
	conf, err := a.source.Load()
	if err == nil {
		err = cmp.Or(a.backend.check(conf), a.checkUsage(conf), a.checkAnalytics(conf))
	}
	before := a.gw.Snapshot().Policies
	if err == nil {
		err = a.apply(conf)
	}
	if err != nil {
		a.log.Error("reload failed, keeping the previous configuration", "by", who, "error", err)
		a.record(w, overlay.Change{Action: "reload"}, err)
		old := *a.reloaded.Load()
		old.ReloadOK, old.ReloadedAt = false, time.Now()
		a.reloaded.Store(&old)
		return nil, err
	}
	a.log.Info("reloaded", "by", who, "config", a.reloaded.Load().Hash, "routes", len(conf.Routes), "pools", len(conf.Pools), "policies", len(conf.Policies))
	a.record(w, overlay.Change{Action: "reload", Config: a.reloaded.Load().Hash, Diff: overlay.DiffFiles(was, conf)}, nil)
	warnings := append(a.warn(a.conf.Load()), a.reloadStore(conf)...)
	warnings = append(warnings, a.quotas.startedAnew(a.gw.Snapshot().Policies.Anew(before, a.conf.Load()), w.From == byWatcher)...)
	if a.source.Text != nil {
		warnings = append(warnings, config.Fault{Message: "the configuration came from " + a.source.Name + " and is unchanged: restart the gateway to use another"})
	}
	return &Reloaded{a.reloaded.Load().Hash, len(conf.Routes), len(conf.Pools), len(conf.Policies), warnings}, nil
}

var errStopping = fmt.Errorf("%w: the gateway is stopping", admin.ErrUnavailable)

// apply activates a file with the store's changes, as a transaction. The caller holds loading.
func (a *app) apply(base *config.Config) (err error) {
	if a.stopped.Load() {
		return errStopping
	}
	var undo []func()
	defer func() {
		if err != nil {
			for _, f := range undo {
				f()
			}
		}
	}()

	// Compile, and load the quotas. This may wait for the disk, so mu is not held yet.
	applyFleet, err := a.fleet.Prepare(base)
	if err != nil {
		return err
	}
	applyInflux, err := a.influx.Prepare(export.InfluxOptions(base))
	if err != nil {
		return fmt.Errorf("telemetry.influx.ca: %w", err)
	}
	if was := a.conf.Load(); was != nil && was.Events.Journal != base.Events.Journal {
		return fmt.Errorf("%s: events.journal cannot change while the gateway runs: restart it", base.Where("events.journal"))
	}
	targets, err := eventstream.Targets(base, a.log)
	if err != nil {
		return err
	}
	receivers, err := alerting.Receivers(base, a.log)
	if err != nil {
		return err
	}
	layer, snap, err := a.prepareFile(base)
	if err != nil {
		return err
	}
	conf := layer.Conf
	undo = append(undo, snap.Discard, snap.unload)

	// Open new sockets, the access log and the certificates.
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped.Load() {
		return errStopping
	}
	collector, err := export.NewCollector(conf, a.admin.options.Version, a.log)
	if err != nil {
		return err
	}
	added, err := a.listeners.bind(conf)
	if err != nil {
		return err
	}
	undo = append(undo, func() { closeAll(added) })
	adminChange, err := a.admin.prepare(conf)
	if err != nil {
		return err
	}
	if adminChange.ln != nil {
		undo = append(undo, func() { _ = adminChange.ln.Close() })
	}
	access, o := a.access, accessOptions(conf, a.log)
	if old := a.accessOptions; access == nil || o.Output != old.Output || o.Sample != old.Sample || !slices.Equal(o.SecretQuery, old.SecretQuery) {
		if access, err = telemetry.OpenAccessLog(o); err != nil {
			return err
		}
		undo = append(undo, func() { _ = access.Close() })
	}
	if err = a.listeners.applyTLS(a.ctx, conf); err != nil {
		return err
	}

	// Install. At startup, join the fleet now: the limits exist to receive what others have spent, and no request has arrived.
	a.gw.Install(snap.Snapshot)
	undo = undo[1:] // the gateway owns the snapshot now
	ctx, cancel := a.patience()
	defer cancel()
	if err = a.fleet.Join(ctx, a.ctx, a.gw); err != nil {
		return err
	}

	// Nothing below can fail.
	a.events.Use(targets)
	a.alerts.Use(receivers, conf.Alerts.ResolveAfter)
	applyFleet()
	a.applyUsage(conf)
	a.backend.applyPassword(&conf.Control)
	a.gw.Traces.Use(collector)
	a.publish(layer)
	_ = a.level.UnmarshalText([]byte(conf.Telemetry.Log.Level)) // config has checked it
	a.reloaded.Store(&telemetry.ConfigInfo{Hash: a.layer.Load().hash(), ReloadOK: true, ReloadedAt: time.Now()})
	if access != a.access {
		a.access, a.accessOptions = access, o
		if old := a.gw.SetAccessLog(access); old != nil {
			old.Close() //nolint:errcheck // its writer has logged why
		}
	}
	a.listeners.use(conf, added)
	a.admin.use(conf, adminChange)
	applyInflux()
	return nil
}

func accessOptions(conf *config.Config, log *slog.Logger) telemetry.AccessLogOptions {
	o := telemetry.AccessLogOptions{Output: conf.Telemetry.AccessLog.Output, Sample: float64(conf.Telemetry.AccessLog.Sample), Log: log}
	for _, d := range conf.Dimensions {
		if name, ok := strings.CutPrefix(d.From, "query:"); ok && (d.Secret || slices.Contains(conf.Usage.Hash, d.Name)) {
			o.SecretQuery = append(o.SecretQuery, name)
		}
	}
	return o
}

// reopenAccessLog lets a rotated log go.
func (a *app) reopenAccessLog() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.access.Reopen(); err != nil {
		a.log.Error("access log", "error", err)
	}
}

// patience bounds how long a configuration waits for the disk or the fleet. Stopping the gateway ends the wait.
func (a *app) patience() (context.Context, context.CancelFunc) {
	d := reloadPatience
	if a.layer.Load() == nil {
		d = startPatience
	}
	ctx, cancel := context.WithTimeout(a.ctx, d)
	a.impatient.Store(&cancel)
	if a.stopped.Load() {
		cancel()
	}
	return ctx, cancel
}

// configInfo describes the last reload, with the hash of what is in force now.
func (a *app) configInfo() telemetry.ConfigInfo {
	info := *a.reloaded.Load()
	info.Hash = a.layer.Load().hash()
	return info
}

// Reloaded is the response to a reload.
type Reloaded struct {
	Hash     string        `json:"hash"`
	Routes   int           `json:"routes"`
	Pools    int           `json:"pools"`
	Policies int           `json:"policies"`
	Warnings config.Faults `json:"warnings,omitempty"`
}
