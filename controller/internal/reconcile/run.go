// Package reconcile connects package translate to a cluster. It watches the objects, calls the translation after each batch of
// changes, and writes the differences.
//
// Three activities run side by side, so that neither a slow pod nor a thousand statuses delay a new route: the passes that deliver
// configurations, the polling of pods, and the writing of statuses.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"weir/controller/internal/translate"
	"weir/controller/internal/workload"
)

// Options configures Run.
type Options struct {
	workload.Installation
	ProbeAddress   string
	MetricsAddress string
	Log            *slog.Logger
}

// Run serves the cluster until ctx ends. Only one controller with a given name may run.
func Run(ctx context.Context, cluster *rest.Config, o Options) error {
	scheme, err := newScheme()
	if err != nil {
		return err
	}
	m, err := manager.New(cluster, manager.Options{
		Scheme:                 scheme,
		Cache:                  cacheOptions(o.Installation),
		HealthProbeBindAddress: o.ProbeAddress,
		Metrics:                metricsserver.Options{BindAddress: o.MetricsAddress},
	})
	if err != nil {
		return fmt.Errorf("connect to the cluster: %w", err)
	}
	c := &controller{Options: o, changed: newSignal(), progressed: newSignal()}
	if c.source, err = newSource(ctx, m, o.Log, c.handler()); err != nil {
		return err
	}
	c.writer = &writer{client: m.GetClient(), live: m.GetAPIReader(), label: o.Label(), log: o.Log, written: map[objectID]record{}}
	c.poller = newPoller(fetchReport, c.progressed.send)
	c.statuses = newStatusWriter(m.GetClient().Status(), o.Log)
	err = errors.Join(m.AddHealthzCheck("process", healthz.Ping), m.AddReadyzCheck("first-pass", c.checkReady), m.Add(c))
	if err != nil {
		return err
	}
	return m.Start(ctx)
}

// controller runs the passes.
type controller struct {
	Options
	source   *source
	writer   *writer
	poller   *poller
	statuses *statusWriter
	checks   checkCache

	changed      signal
	progressed   signal // A pod's report, or an update that the controller has probably written itself.
	hasPassed    atomic.Bool
	waitingSince time.Time // It is zero unless pods are about to load a new configuration.
}

// signal wakes a loop. Several sends may wake it only once.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}

func (c *controller) handler() toolscache.ResourceEventHandler {
	return toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { c.changed.send() },
		DeleteFunc: func(any) { c.changed.send() },
		UpdateFunc: func(before, after any) {
			switch {
			case isEcho(before, after):
				c.progressed.send()
			case matters(before, after):
				c.changed.send()
			}
		},
	}
}

func (c *controller) checkReady(*http.Request) error {
	if !c.hasPassed.Load() {
		return errors.New("the controller has not read the cluster yet")
	}
	return nil
}

const (
	// passGap lets a burst of changes gather.
	passGap = 20 * time.Millisecond
	// retryDelay is the time until a pass that has failed is repeated.
	retryDelay = 2 * time.Second
	// maxStatusDelay is how long statuses wait for the pods to load a new configuration. Without the wait, each new route would
	// turn Programmed off and on again, for its Gateway and for every listener.
	maxStatusDelay = 2 * time.Second
)

// Start implements [manager.Runnable]. The manager calls it once every kind has been listed.
func (c *controller) Start(ctx context.Context) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { c.poller.run(ctx) })
	tasks.Go(func() { c.statuses.run(ctx, c.changed.send) })

	again := time.NewTimer(0)
	for c.awaitPass(ctx, again.C) {
		// The pass sees everything that has happened so far.
		c.changed.clear()
		c.progressed.clear()
		if delay := c.pass(ctx); delay > 0 {
			again.Reset(delay)
		}
		select {
		case <-ctx.Done():
		case <-time.After(passGap):
		}
	}
	return nil
}

// awaitPass waits until a pass is due. It reports false if ctx has ended.
func (c *controller) awaitPass(ctx context.Context, again <-chan time.Time) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-c.changed:
			return true
		case <-again:
			return true
		case <-c.progressed:
			// While statuses wait for pods, a pass would discard them, and the last one has already set the timer.
			if c.waitingSince.IsZero() || !c.poller.isLoading(c.poller.reports()) {
				return true
			}
		}
	}
}

// pass translates the cluster and writes the result. It returns when to run again without a change, or 0.
func (c *controller) pass(ctx context.Context) time.Duration {
	objects, err := c.source.list(ctx)
	if err != nil {
		c.Log.Error("cannot read the cluster's objects", "error", err)
		return retryDelay
	}
	reports := c.poller.reports()
	result := translate.Translate(translate.Input{
		Installation: c.Installation,
		Objects:      objects,
		Reports:      reports,
		Failures:     c.writer.failures,
		Now:          time.Now(),
		Check:        c.checks.check,
	})
	c.checks.forgetUnused()

	var delay time.Duration
	if isComplete := c.writer.write(ctx, result); !isComplete {
		delay = retryDelay
	}
	c.hasPassed.Store(true)

	c.poller.follow(result.Fleets)

	switch {
	case !c.poller.isLoading(reports):
		c.waitingSince = time.Time{}
	case c.waitingSince.IsZero():
		c.waitingSince = time.Now()
	}
	if left := maxStatusDelay - time.Since(c.waitingSince); left > 0 {
		return left
	}
	c.waitingSince = time.Time{}
	c.statuses.replace(result.Statuses)
	return delay
}
