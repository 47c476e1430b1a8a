// Package component defines the parts that a running gateway is made of. Each package below this one is one part: it translates
// the configuration for its feature, brings the feature's admin routes and metrics, and ends it by a deadline.
//
// Package app builds one ordered [List] and takes it through a gateway's life:
//
//  1. Prepare, for the first configuration and for every reload. If all components succeed, their changes are committed in order.
//  2. Start, once and in order. The sockets accept connections when the last one has returned.
//  3. Run, for all at once.
//  4. The steps of Shutdown, phase by phase.
//
// A component gets what it needs as arguments of its constructor.
package component

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/systemd"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/telemetry"
)

// Component is a part of a gateway. Embed [Base] for the methods that a part has no use for.
type Component interface {
	// Prepare checks a configuration file and acquires what it needs, without any visible effect. Calls don't overlap.
	Prepare(*config.Config) (Change, error)
	// Start does what must be done before the first request. ctx ends when the gateway begins to stop.
	Start(ctx context.Context) error
	// Run does the background work until ctx ends. The gateway waits for it to return.
	Run(ctx context.Context)
	// Shutdown returns the steps that end the component. They also run after a failed or unfinished start.
	Shutdown() []Step
	// Routes returns the component's part of the admin API.
	Routes() []api.Route
	// Observe sets the sources of the component's metrics.
	Observe(*telemetry.Sources)
}

// Base is a Component that does nothing.
type Base struct{}

// Prepare implements Component.
func (Base) Prepare(*config.Config) (Change, error) { return Change{}, nil }

// Start implements Component.
func (Base) Start(context.Context) error { return nil }

// Run implements Component.
func (Base) Run(context.Context) {}

// Shutdown implements Component.
func (Base) Shutdown() []Step { return nil }

// Routes implements Component.
func (Base) Routes() []api.Route { return nil }

// Observe implements Component.
func (Base) Observe(*telemetry.Sources) {}

// Process is what all components of a gateway share.
type Process struct {
	Conf     *config.Config // the file at startup
	Version  string
	Log      *slog.Logger
	Stopping context.Context // ends when the shutdown begins
	Life     context.Context // ends when the shutdown is over
	Started  <-chan struct{} // closed when the last Start has returned
	Tasks    *sync.WaitGroup // the gateway waits for these after Life has ended

	Sockets *systemd.Sockets // opens addresses, so that systemd can hold them during a restart
	Unready func() string    // says why the gateway should get no traffic, or returns ""; call it once Started is closed
}

const (
	readyTimeout = 10 * time.Second
	readyPoll    = 20 * time.Millisecond
)

// AwaitReady waits until a gateway that has started is ready or stopping, but no longer than 10 s.
func (p Process) AwaitReady() {
	ctx, cancel := context.WithTimeout(p.Stopping, readyTimeout)
	defer cancel()
	for p.Unready() != "" {
		if !backoff.Sleep(ctx, readyPoll) {
			return
		}
	}
}

// AwaitStart waits for the start to end. It returns false if the gateway must not serve: the start has failed, or it is stopping.
func (p Process) AwaitStart() bool {
	<-p.Started
	return p.Stopping.Err() == nil
}

// Change is a prepared configuration. Exactly one of Commit and Undo is called, and either may be nil.
type Change struct {
	Commit   func() // can't fail
	Undo     func() // releases what Prepare acquired
	Warnings config.Faults
}

// List is the components of a gateway, in the order in which they prepare, commit and start.
type List []Component

// Prepare prepares all components as one transaction. If one fails, it undoes those before it.
func (l List) Prepare(conf *config.Config) (Change, error) {
	var steps []func(*config.Config) (Change, error)
	for _, c := range l {
		steps = append(steps, c.Prepare)
	}
	return PrepareAll(conf, steps...)
}

// PrepareAll is List.Prepare for the parts of one component.
func PrepareAll(conf *config.Config, steps ...func(*config.Config) (Change, error)) (Change, error) {
	var changes []Change
	all := Change{
		Commit: func() {
			for _, c := range changes {
				if c.Commit != nil {
					c.Commit()
				}
			}
		},
		Undo: func() {
			for _, c := range slices.Backward(changes) {
				if c.Undo != nil {
					c.Undo()
				}
			}
		},
	}
	for _, prepare := range steps {
		change, err := prepare(conf)
		if err != nil {
			all.Undo()
			return Change{}, err
		}
		changes = append(changes, change)
		all.Warnings = append(all.Warnings, change.Warnings...)
	}
	return all, nil
}

// Start starts the components in order, and ends at the first error.
func (l List) Start(ctx context.Context) error {
	for _, c := range l {
		if err := c.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Run begins the background work of every component as one of tasks.
func (l List) Run(ctx context.Context, tasks *sync.WaitGroup) {
	for _, c := range l {
		tasks.Go(func() { c.Run(ctx) })
	}
}

// Routes returns the admin routes of all components.
func (l List) Routes() (all []api.Route) {
	for _, c := range l {
		all = append(all, c.Routes()...)
	}
	return all
}

// Sources returns the metric sources of all components.
func (l List) Sources() (s telemetry.Sources) {
	for _, c := range l {
		c.Observe(&s)
	}
	return s
}
