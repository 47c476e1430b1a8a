package app

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"weir/analytics"
	"weir/config"
	"weir/fleet"
)

// replayClock names the only way to the replay clock: no file, flag or API call leads there.
const replayClock = "WEIR_REPLAY_CLOCK"

func (a *app) openAnalytics(conf *config.Config) (err error) {
	o := analytics.Options{Node: conf.Node.Name, Dir: conf.Node.DataDir, Interval: conf.Analytics.Interval,
		Control: a.store.State, Peers: polled{a.fleet}, Log: a.log, Flush: a.usage.Flush}
	if start := os.Getenv(replayClock); start != "" {
		if o.Replay, err = time.Parse(time.RFC3339, start); err != nil || o.Replay.Unix() <= 0 {
			return fmt.Errorf("%s is only for tests: unset it, or write a time such as 2026-01-05T00:00:00Z", replayClock)
		}
		a.log.Warn("analytics runs on a replay clock, and finds nothing by itself: unset " + replayClock + " in production")
	}
	type derived struct {
		from     *config.Config
		settings *analytics.Settings
	}
	var last atomic.Pointer[derived]
	o.Settings = func() *analytics.Settings {
		d, now := last.Load(), cmp.Or(a.conf.Load(), conf)
		if d == nil || d.from != now {
			d = &derived{now, analyticsSettings(now)}
			last.Store(d)
		}
		return d.settings
	}
	a.analytics = analytics.New(o)
	a.usage.OnFlush(a.analytics.Count)
	a.analytics.Keep("predict", &a.gw.Needs, false)
	a.gw.Needs.Clock = func() (time.Time, bool) {
		s := o.Settings()
		return a.analytics.Now().In(s.Zone), s.Enabled && a.conf.Load().Analytics.Predict
	}
	return nil
}

func analyticsSettings(conf *config.Config) *analytics.Settings {
	c := &conf.Analytics
	s := &analytics.Settings{Enabled: c.Enabled && conf.Usage.Enabled, Tenants: c.Tenants, Subjects: c.Subjects, MinCount: c.MinCount, MinFactor: float64(c.MinFactor),
		Zone: conf.Usage.Location(), By: conf.Usage.By, Routes: map[string]string{}, Policies: map[string]bool{}, Pools: map[string]bool{}}
	for i := range conf.Routes {
		r := &conf.Routes[i]
		s.Routes[r.Name], s.Pools[r.Pool] = r.Pool, r.Pool != ""
	}
	for i := range conf.Policies {
		s.Policies[conf.Policies[i].Name] = true
	}
	return s
}

func (a *app) checkAnalytics(conf *config.Config) error {
	if conf.Analytics.Interval != a.analytics.Interval() {
		return fmt.Errorf("%s: analytics.interval cannot change while the gateway runs: restart it", conf.Where("analytics.interval"))
	}
	return nil
}

// saveAnalytics begins a last save, and returns a function that waits for it.
func (a *app) saveAnalytics(end time.Time) (wait func()) {
	done, late := make(chan struct{}), time.After(max(min(time.Until(end), usagePatience), diskGrace))
	go func() { // abandoned if the disk hangs
		defer close(done)
		a.forecasts.NoteNames()
		a.analytics.Save()
	}()
	return func() {
		select {
		case <-done:
		case <-late:
		}
	}
}

// polled is the fleet as package analytics sees it.
type polled struct{ *fleet.Fleet }

func (p polled) Poll(ctx context.Context, topic string, body []byte) map[string][]byte {
	replies := map[string][]byte{}
	for _, r := range p.AskAll(ctx, topic, body) {
		if replies[r.Node] = nil; r.Err == nil {
			replies[r.Node] = r.Body
		}
	}
	return replies
}
