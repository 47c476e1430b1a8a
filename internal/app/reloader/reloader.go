// Package reloader owns the active configuration: the file, with the control store's changes laid over it.
//
// A reload is a transaction over all components. If any of them fails to prepare, the previous configuration stays active.
// A stored change touches only the request path, so it installs a new snapshot and leaves the other components alone.
package reloader

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/configsecret"
	"weir/internal/app/counts"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/fleet"
	"weir/internal/telemetry"
)

// Options connects a Reloader to the gateway.
type Options struct {
	Source  config.Source
	File    os.FileInfo // of Source, from before it was loaded; may be nil
	Gateway *gateway.Gateway
	Fleet   *fleet.Fleet
	Store   *control.Store
	Quotas  *counts.Dir
	Secret  [16]byte // the node's

	// Delivery is the Kubernetes Secret that Source is unpacked from, or nil. Its last Load has given the first configuration.
	Delivery *configsecret.Secret

	// PrepareAll prepares every component, including the Reloader.
	PrepareAll func(*config.Config) (component.Change, error)
	// Validate returns a configuration's warnings, or the reason why a gateway can't run it.
	Validate func(*config.Config) (config.Faults, error)
	// Separate names the cluster's gateways that use another control store, and those that don't answer.
	Separate func(context.Context) (names, silent []string)
}

// Reloader is the component. It is safe for concurrent use.
type Reloader struct {
	process component.Process
	options Options

	active     atomic.Pointer[Active] // nil before the first configuration
	lastReload atomic.Pointer[telemetry.ConfigInfo]
	journal    overlay.Journal
	onChange   []func(subject, id string, c overlay.Change)
	onInstall  []func()
	onStore    []func()
	began      time.Time

	beganLost   bool                            // control.db could not be read
	undecrypted atomic.Pointer[[]control.Entry] // at the start

	// loading allows one configuration to be prepared at a time. It is never held while waiting for the control store.
	loading sync.Mutex
	files   *watched      // guarded by loading, like untold
	untold  config.Faults // protections and counts that were lost in a reload that nobody waited for

	rejection string // the last logged error of a reload; guarded by loading

	catchUps  catchUps
	exposures recentExposures
	workDir   workDir
	misplaced atomic.Pointer[config.Faults] // warnings about relative paths

	// committing is held while a configuration becomes active, and never while waiting for quotas.
	committing chan struct{}
}

// Active is the active configuration.
type Active struct {
	*overlay.Layer
	Since time.Time
	// Hash identifies the configuration, and FleetHash the part that all gateways should share. They are slow, so they are
	// computed on demand.
	Hash, FleetHash func() string
	AutoDigests     func() map[string]string // see resolved.Digests

	AccessWarnings func() config.Faults // those of Conf
	storedWarnings config.Faults
	policyNames    func() map[string]bool
	ProtectedFiles ProtectedFiles
}

// New returns a Reloader without an active configuration.
func New(p component.Process, o Options) *Reloader {
	r := &Reloader{process: p, options: o, began: time.Now(), committing: make(chan struct{}, 1)}
	r.files = newWatched(o.Source, o.File)
	if o.Delivery != nil {
		r.files.main = "" // The Secret says when the file changes.
	}
	r.misplaced.Store(new(config.Faults))
	r.workDir = currentWorkDir()
	r.beganLost = o.Store.Lost() != nil
	r.lastReload.Store(new(telemetry.ConfigInfo))
	return r
}

// OnChange has f told of each reload that changed something ("file") and of each commit that this process wrote ("store").
// Call it only while the gateway is being built.
func (r *Reloader) OnChange(f func(subject, id string, c overlay.Change)) {
	r.onChange = append(r.onChange, f)
}

// OnInstall has f called whenever another configuration becomes active. Call it only while the gateway is being built.
func (r *Reloader) OnInstall(f func()) { r.onInstall = append(r.onInstall, f) }

// OnStore has f called before the store's state is activated, for what follows the store beside the configuration.
// Call it only while the gateway is being built.
func (r *Reloader) OnStore(f func()) { r.onStore = append(r.onStore, f) }

// Active returns the active configuration, or nil before the first.
func (r *Reloader) Active() *Active { return r.active.Load() }

// Conf returns the effective configuration. Before the first one is active, it returns the file at startup.
func (r *Reloader) Conf() *config.Config {
	if active := r.Active(); active != nil {
		return active.Conf
	}
	return r.process.Conf
}

// LastReload describes the last attempt to reload, or else the start.
func (r *Reloader) LastReload() telemetry.ConfigInfo { return *r.lastReload.Load() }

// Observe implements component.Component.
func (r *Reloader) Observe(s *telemetry.Sources) {
	s.Config = func() telemetry.ConfigInfo {
		info := r.LastReload()
		info.Hash = r.Active().Hash()
		return info
	}
}

// Routes implements component.Component.
func (r *Reloader) Routes() []api.Route {
	return []api.Route{
		api.Show(api.GetConfig, func() *api.Config {
			conf := r.Conf()
			return &api.Config{Keys: conf.Redacted(), Auto: resolved.AutoKeys(conf)}
		}),
		api.Show(api.ListSources, func() []config.Setting {
			all, _ := r.Active().Settings()
			return all
		}),
		api.Handle(api.Validate, r.validate),
		api.Handle(api.Reload, func(c *api.Call, _ api.None) (*api.Reloaded, error) { return r.reloadOnRequest(c.Write) }),
	}
}

func (r *Reloader) validate(_ *api.Call, file api.ConfigFile) (v api.Validated, err error) {
	conf, err := r.options.Source.Parse(file.Name, file.Body)
	if err == nil {
		v.Warnings, err = r.options.Validate(conf)
	}
	if err != nil {
		return v, api.Unprocessable(err)
	}
	v.Valid = true
	return v, nil
}

// Start activates the stored changes.
func (r *Reloader) Start(context.Context) error {
	r.ApplyStore()
	return nil
}

// Run follows the files and the control store.
func (r *Reloader) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { r.resealWhenDue(ctx) })
	tasks.Go(func() { r.followFiles(ctx) })
	if secret := r.options.Delivery; secret != nil {
		tasks.Go(func() { r.followDelivery(ctx, secret) })
	}
	r.followStore(ctx)
}

var errStopping = fmt.Errorf("%w: the gateway is stopping", api.ErrUnavailable)

func (r *Reloader) stopping() bool { return r.process.Stopping.Err() != nil }

// commit makes a prepared change active, unless the gateway has begun to stop.
func (r *Reloader) commit(change component.Change) error {
	r.committing <- struct{}{}
	stopping := r.stopping()
	if !stopping {
		change.Commit()
	}
	<-r.committing
	if stopping {
		change.Undo()
		return errStopping
	}
	return nil
}

// commitGrace is how long a shutdown waits for a commit after shutdown_timeout.
const commitGrace = 50 * time.Millisecond

// Shutdown waits for a commit that began before the shutdown did. No later one takes place.
func (r *Reloader) Shutdown() []component.Step {
	return []component.Step{{In: component.Quiesce, Do: func(d component.Deadline) error {
		select {
		case r.committing <- struct{}{}:
			<-r.committing
			return nil
		case <-time.After(max(time.Until(d.Time), commitGrace)):
			return fmt.Errorf("a reload was in progress and %w", component.ErrStuck)
		}
	}}}
}
