package analytics

import (
	"slices"
	"time"

	"weir/internal/monitor/analytics/forecast"
)

// The statuses of an anomaly.
const (
	Open    = "open"
	Ended   = "ended"
	Planned = "planned"
	Wrong   = "wrong"
)

// Report is the body of GET /api/v1/anomalies.
type Report struct {
	Enabled   bool      `json:"enabled" doc:"Whether anomaly detection is enabled."`
	Replay    bool      `json:"replay_clock,omitempty" doc:"Whether the gateway is using the replay clock, which is only for tests."`
	AsOf      time.Time `json:"as_of,omitzero" doc:"The end of the most recently analyzed interval."`
	Interval  int       `json:"interval_seconds" doc:"The length of each measurement interval, in seconds."`
	Series    int       `json:"series" doc:"The number of series being monitored."`
	Learning  int       `json:"series_learning" doc:"The number of series that are still in their two-day learning period."`
	Missing   int64     `json:"incomplete_intervals" doc:"The number of intervals with incomplete data."`
	Anomalies []Anomaly `json:"anomalies" doc:"The matching anomalies, newest first."`
	Events    []Event   `json:"planned_events" doc:"The planned events, which suppress alerts for expected anomalies."`
}

// Report returns all anomalies that are remembered.
func (e *Engine) Report() Report {
	set, notes := e.o.Settings(), e.notes()
	now := e.Now().In(set.Zone)
	e.mu.RLock()
	defer e.mu.RUnlock()
	s := e.state
	r := Report{Enabled: set.Enabled, Replay: e.replaying(), Interval: int(s.Interval.Seconds()), Missing: s.Missing, Anomalies: []Anomaly{}}
	r.Events = slices.Clone(notes.events)
	planned := slices.Clone(notes.events) // with tenants named as those of anomalies are
	for i, p := range notes.events {
		r.Events[i].Tenant = set.shownInEvent(p.Tenant)
		planned[i].Tenant = set.shown(p.Tenant)
	}
	if !set.Enabled || s.Version.End == 0 {
		return r
	}
	r.AsOf = time.Unix(s.Version.End, 0).UTC()
	for _, w := range s.Watched {
		if r.Series += len(metrics); w.Learned < warmUp {
			r.Learning += len(metrics)
		}
	}
	for _, inc := range slices.Backward(s.Incidents) {
		inc := *inc
		first := inc.Findings[0]
		inc.Tenant = set.shown(inc.Tenant)
		inc.Findings = set.shownFindings(inc.shown())
		a := inc.Anomaly
		a.Status = Open
		a.Summary = a.Describe(now)
		a.Title = a.title()
		switch event := slices.IndexFunc(planned, func(p Event) bool { return p.explains(&inc, s.Interval) }); {
		case slices.ContainsFunc(notes.marks, func(m mark) bool { return m.ID == a.ID && (marks{m}).cover(&first, set) }):
			a.Status = Wrong
		case event >= 0:
			a.Status, a.Event = Planned, notes.events[event].Name
		case !a.Ended.IsZero():
			a.Status = Ended
		}
		r.Anomalies = append(r.Anomalies, a)
	}
	return r
}

// shownFindings takes the secrets out of the names of tenants, in place.
func (set *Settings) shownFindings(findings []Finding) []Finding {
	for i, f := range findings {
		if f.Kind == tenant {
			findings[i].Name = set.shown(f.Name)
		}
	}
	return findings
}

// Current returns the anomalies that go on and are neither planned nor marked wrong. Only their ID and Began never change.
func (e *Engine) Current() []Anomaly {
	return slices.DeleteFunc(e.Report().Anomalies, func(a Anomaly) bool { return a.Status != Open })
}

// Routes returns the sorted names of the watched routes.
func (e *Engine) Routes() (names []string) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	for subject := range e.state.Watched {
		if subject.Kind == route {
			names = append(names, subject.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Forecaster returns a copy of the forecaster of a route's admitted and refused requests. Its hours count from the Unix epoch.
func (e *Engine) Forecaster(name string) (forecast.Forecaster, bool) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if w := e.state.Watched[Subject{route, name}]; w != nil && w.Demand != nil {
		return w.Demand.Forecaster, true
	}
	return forecast.Forecaster{}, false
}
