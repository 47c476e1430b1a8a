// Package alerting sends the fleet's alerts to their receivers, and keeps the silences.
package alerting

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/app/sinks"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry"
	"weir/internal/telemetry/finding"
)

const (
	sinkPrefix   = "alerts:"       // precedes a receiver's name among the sinks
	closeTimeout = 2 * time.Second // for messages in progress at a stop, within shutdown_timeout
)

// exchange carries the notifiers' reports, which package alerts encodes.
var exchange = rpc.BytesMethod("alerts")

// Sources are what alerting reads.
type Sources struct {
	Conditions func() []alerts.Condition // that hold at this gateway
	Gateway    *gateway.Gateway
	Fleet      *fleet.Fleet
	Config     *reloader.Reloader
	Store      *control.Store
}

// Alerting is the component.
type Alerting struct {
	component.Base
	process  component.Process
	from     Sources
	notifier *alerts.Notifier
	start    sync.Once
}

// New returns the component. It touches neither disk nor network.
func New(p component.Process, from Sources, all *sinks.Registry) *Alerting {
	a := &Alerting{process: p, from: from}
	o := alerts.Options{Name: p.Conf.Node.Name, Conditions: from.Conditions, Silences: a.silences, Log: p.Log}
	if dir := p.Conf.Node.DataDir; dir != "" {
		o.Path = filepath.Join(dir, "alerts.json")
	}
	if from.Fleet != nil {
		o.AskAll = a.askAll
	}
	a.notifier = alerts.New(o)
	rpc.Serve(from.Fleet, exchange, a.notifier.Answer)
	all.Add(a.receiverStats)
	return a
}

func (a *Alerting) askAll(ctx context.Context, body []byte) (replies [][]byte) {
	for _, reply := range rpc.CallAll(ctx, a.from.Fleet, exchange, body) {
		if reply.Err == nil {
			replies = append(replies, reply.Value)
		}
	}
	return replies
}

// IsReceiver reports whether a sink is an alert receiver.
func IsReceiver(sink string) bool { return strings.HasPrefix(sink, sinkPrefix) }

// Holding returns the conditions that hold at this gateway.
func (a *Alerting) Holding() []alerts.Held { return a.notifier.Holding() }

// Prepare reads the receivers' TLS files. It opens no connection.
func (a *Alerting) Prepare(conf *config.Config) (component.Change, error) {
	receivers, err := Receivers(conf, a.process.Log)
	return component.Change{Commit: func() { a.notifier.Use(receivers, conf.Alerts.ResolveAfter) }}, err
}

// Run starts the notifier, which Shutdown ends.
func (a *Alerting) Run(context.Context) { a.start.Do(a.notifier.Start) }

// Shutdown stops alerting at once, so that the shutdown itself raises no alert. The last exchange needs the fleet.
func (a *Alerting) Shutdown() []component.Step {
	return []component.Step{{In: component.Drain, Through: component.Save, Do: func(d component.Deadline) error {
		a.start.Do(func() {})
		a.notifier.Close(d.Brief().Left(0, closeTimeout))
		return nil
	}}}
}

// Observe implements component.Component.
func (a *Alerting) Observe(s *telemetry.Sources) { s.Alerts = a.firing }

func (a *Alerting) firing() map[string]int {
	counts := map[string]int{}
	for _, kind := range finding.AlertKinds() {
		counts[kind] = 0
	}
	for _, alert := range a.notifier.View().Alerts {
		counts[alert.Kind]++
	}
	return counts
}

func (a *Alerting) receiverStats() (all []telemetry.SinkStats) {
	for _, d := range a.notifier.View().Receivers {
		s := telemetry.SinkStats{
			Name:        sinkPrefix + d.Name,
			Pending:     int64(d.Pending),
			Dropped:     d.Dropped,
			LastSuccess: d.LastSuccess,
			Error:       d.Error,
		}
		if d.Pending > 0 {
			s.Lag = time.Since(d.Oldest)
		}
		all = append(all, s)
	}
	return all
}

// Routes implements component.Component.
func (a *Alerting) Routes() []api.Route {
	return []api.Route{
		api.Show(api.GetAlerts, a.notifier.View),
		api.Handle(api.TestAlert, a.test),
		api.Show(api.ListSilences, func() []alerts.Silence { return a.notifier.View().Silences }),
		api.Handle(api.CreateSilence, a.silence).WithPreview(),
		api.Handle(api.DeleteSilence, a.unsilence).WithPreview(),
	}
}

func (a *Alerting) test(c *api.Call, q api.ReceiverQuery) ([]alerts.TestResult, error) {
	results := a.notifier.Test(c.Context(), q.Receiver)
	switch {
	case len(results) > 0:
		return results, nil
	case q.Receiver != "":
		return nil, fmt.Errorf("%w: alerts.receivers has no receiver named %.60q", api.ErrNotFound, q.Receiver)
	}
	return nil, fmt.Errorf("%w: no receivers are configured: add one to alerts.receivers in the configuration file", api.ErrConflict)
}
