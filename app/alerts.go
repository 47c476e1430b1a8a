package app

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"weir/admin"
	"weir/alerts"
	"weir/config"
	"weir/internal/event"
	"weir/telemetry"
)

const (
	alertsTopic  = "alerts"
	receiverSink = "alerts:" // precedes a receiver's name among the sinks
)

func (a *app) openAlerts(conf *config.Config) {
	o := alerts.Options{Name: conf.Node.Name, Conditions: (&lookout{a: a}).conditions, Silences: a.silences, Log: a.log}
	if conf.Node.DataDir != "" {
		o.Path = filepath.Join(conf.Node.DataDir, "alerts.json")
	}
	if a.fleet != nil {
		o.AskAll = func(ctx context.Context, body []byte) (bodies [][]byte) {
			for _, reply := range a.fleet.AskAll(ctx, alertsTopic, body) {
				if reply.Err == nil {
					bodies = append(bodies, reply.Body)
				}
			}
			return bodies
		}
	}
	a.alerts = alerts.New(o)
	a.fleet.Handle(alertsTopic, a.alerts.Answer)
	a.sinks = append(a.sinks, a.receiverStats)
}

func (a *app) receiverStats() (all []telemetry.SinkStats) {
	for _, d := range a.alerts.View().Receivers {
		s := telemetry.SinkStats{Name: receiverSink + d.Name, Pending: int64(d.Pending), Dropped: d.Dropped, LastSuccess: d.LastSuccess, Error: d.Error}
		if d.Pending > 0 {
			s.Lag = time.Since(d.Oldest)
		}
		all = append(all, s)
	}
	return all
}

func (a *app) firingAlerts() map[string]int {
	counts := map[string]int{}
	for _, kind := range event.AlertKinds {
		counts[kind] = 0
	}
	for _, alert := range a.alerts.View().Alerts {
		counts[alert.Kind]++
	}
	return counts
}

// closeAlerts begins to stop alerting, and returns a function that waits for that.
func (a *app) closeAlerts(end time.Time) (wait func()) {
	var closing sync.WaitGroup
	closing.Go(func() { a.alerts.Close(min(time.Until(end), eventsGrace)) })
	return closing.Wait
}

func (c controller) Alerts() alerts.View { return c.a.alerts.View() }

func (c controller) TestAlert(ctx context.Context, name string) ([]alerts.TestResult, error) {
	if results := c.a.alerts.Test(ctx, name); len(results) > 0 {
		return results, nil
	} else if name != "" {
		return nil, fmt.Errorf("%w: alerts.receivers has no receiver named %.60q", admin.ErrNotFound, name)
	}
	return nil, fmt.Errorf("%w: there is no receiver: add one to alerts.receivers in the configuration file", admin.ErrConflict)
}
