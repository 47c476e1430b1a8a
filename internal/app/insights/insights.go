// Package insights runs anomaly detection and the forecasts of quotas and routes.
package insights

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/fleet"
	"weir/internal/monitor/analytics"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/telemetry"
	"weir/internal/usage/recorder"
)

// replayClock names the only way to the replay clock: no file, flag or API call leads there.
const replayClock = "WEIR_REPLAY_CLOCK"

// saveTimeout is the longest that a stop waits for the last save.
const saveTimeout = 3 * time.Second

// Sources are what the analysis reads.
type Sources struct {
	Gateway *gateway.Gateway
	Fleet   *fleet.Fleet
	Config  *reloader.Reloader
	Store   *control.Store
	Usage   *recorder.Recorder
}

// Insights is the component.
type Insights struct {
	component.Base
	from      Sources
	engine    *analytics.Engine
	forecasts *outlook.Outlook
	derived   atomic.Pointer[derivedSettings]
}

// derivedSettings caches the settings of one configuration.
type derivedSettings struct {
	from     *config.Config
	settings *analytics.Settings
}

// New subscribes to the sources. It touches neither disk nor network.
func New(p component.Process, from Sources) (*Insights, error) {
	in := &Insights{from: from}
	o := analytics.Options{
		Node:     p.Conf.Node.Name,
		Dir:      p.Conf.Node.DataDir,
		Interval: p.Conf.Analytics.Interval,
		Settings: in.settings,
		Control:  from.Store.State,
		Peers:    polled{from.Fleet},
		Flush:    from.Usage.Flush,
		Log:      p.Log,
	}
	if text := os.Getenv(replayClock); text != "" {
		start, err := time.Parse(time.RFC3339, text)
		if err != nil || start.Unix() <= 0 {
			return nil, fmt.Errorf("%s is only for tests: unset it, or set it to a time such as 2026-01-05T00:00:00Z", replayClock)
		}
		o.Replay = start
		p.Log.Warn("analytics is running on a replay clock, so automatic detection is off: unset " + replayClock + " in production")
	}
	in.engine = analytics.New(o)
	from.Usage.OnFlush(in.engine.Count)
	in.engine.Keep("predict", &from.Gateway.Needs, false)
	from.Gateway.Needs.Clock = in.predictionClock
	in.engine.Keep("demand", &from.Gateway.Peaks, false)
	from.Gateway.Peaks.Clock = in.demandClock
	from.Fleet.Handle(demandTopic, in.answerDemand)
	in.openForecasts(p.Conf.Node.Name)
	return in, nil
}

// Forecasts returns the forecasts of quotas.
func (in *Insights) Forecasts() *outlook.Outlook { return in.forecasts }

// Anomalies returns the open anomalies.
func (in *Insights) Anomalies() []analytics.Anomaly { return in.engine.Current() }

func (in *Insights) predictionClock() (now time.Time, enabled bool) {
	s := in.settings()
	return in.engine.Now().In(s.Zone), s.Enabled && in.from.Config.Conf().Analytics.Predict
}

func (in *Insights) settings() *analytics.Settings {
	conf := in.from.Config.Conf()
	d := in.derived.Load()
	if d == nil || d.from != conf {
		d = &derivedSettings{conf, settingsOf(conf)}
		d.settings.Shown = func(tenant string) string {
			s := in.from.Gateway.Snapshot()
			return s.Policies.NameOf(s.Conf.Usage.By, tenant)
		}
		in.derived.Store(d)
	}
	return d.settings
}

func settingsOf(conf *config.Config) *analytics.Settings {
	c := &conf.Analytics
	s := &analytics.Settings{
		Enabled:   c.Enabled && conf.Usage.Enabled,
		Tenants:   c.Tenants,
		Subjects:  c.Subjects,
		MinCount:  c.MinCount,
		MinFactor: float64(c.MinFactor),
		Zone:      conf.Usage.Location(),
		By:        conf.Usage.By,
		Routes:    map[string]string{},
		Policies:  map[string]bool{},
		Pools:     map[string]bool{},
	}
	for i := range conf.Routes {
		r := &conf.Routes[i]
		s.Routes[r.Name] = r.Pool
		s.Pools[r.Pool] = r.Pool != ""
	}
	for i := range conf.Policies {
		s.Policies[conf.Policies[i].Name] = true
	}
	return s
}

// Run starts work that the gateway does not wait for, because it may hang with the disk or with Redis.
func (in *Insights) Run(ctx context.Context) {
	go in.engine.Run(ctx)
	go in.followQuotas(ctx)
}

// Observe implements component.Component.
func (in *Insights) Observe(s *telemetry.Sources) {
	s.Analytics = func() telemetry.AnalyticsStats {
		r := in.engine.Report()
		return telemetry.AnalyticsStats{Series: r.Series, Open: len(in.engine.Current()), Incomplete: uint64(r.Missing)}
	}
}

// Shutdown saves what has been learned.
func (in *Insights) Shutdown() []component.Step {
	return []component.Step{{In: component.Save, Through: component.Flush, Do: func(d component.Deadline) error {
		component.Within(d.Left(component.DiskGrace, saveTimeout), func() {
			in.forecasts.NoteNames()
			in.engine.Save()
		})
		return nil
	}}}
}

// polled is the fleet as package analytics sees it.
type polled struct{ *fleet.Fleet }

// Poll returns the replies by gateway. A gateway that did not answer has nil.
func (p polled) Poll(ctx context.Context, topic string, body []byte) map[string][]byte {
	replies := map[string][]byte{}
	for _, r := range p.AskAll(ctx, topic, body) {
		replies[r.Node] = nil
		if r.Err == nil {
			replies[r.Node] = r.Body
		}
	}
	return replies
}
