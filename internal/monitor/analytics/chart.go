package analytics

import (
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	chartBefore = 48 // hours before an anomaly's beginning
	chartAfter  = 12 // hours after its end
)

// Chart is an anomaly with the series of its findings.
type Chart struct {
	Anomaly
	Interval int       `json:"interval_seconds" doc:"The length of each measurement interval, in seconds."`
	Series   [][]Point `json:"series" doc:"One hourly series per finding, oldest hour first. Hours without data or older than three weeks are omitted."`
}

// Point is an hour of a series. An hour that is unknown, or older than three weeks, has none.
type Point struct {
	Hour  time.Time `json:"hour" doc:"The start of the hour."`
	Value float64   `json:"value" doc:"The highest value measured during the hour, or the lowest if the anomaly is a drop."`
	Usual *Usual    `json:"usual,omitempty" doc:"The baseline for this hour. Omitted until the series has enough history."`
}

// Usual is the usual value of an interval, and its usual range.
type Usual struct {
	Value float64 `json:"value" doc:"The typical value for one interval: milliseconds for latency, otherwise a number of requests."`
	Low   float64 `json:"low" doc:"The lower bound of the normal range."`
	High  float64 `json:"high" doc:"The upper bound of the normal range."`
}

// Chart returns an anomaly with the hours around it.
func (e *Engine) Chart(id string) (Chart, error) {
	report := e.Report()
	shown := slices.IndexFunc(report.Anomalies, func(a Anomaly) bool { return a.ID == id })
	e.mu.RLock()
	defer e.mu.RUnlock()
	kept := slices.IndexFunc(e.state.Incidents, func(inc *incident) bool { return inc.ID == id })
	if shown < 0 || kept < 0 {
		return Chart{}, fmt.Errorf("anomaly %.60q %w: run weir anomalies --all for a list", id, ErrNotFound)
	}
	inc := e.state.Incidents[kept]
	first := inc.Began.Unix()/3600 - chartBefore
	last := (e.state.Version.End - 1) / 3600
	if !inc.Ended.IsZero() {
		last = min(last, inc.Ended.Unix()/3600+chartAfter)
	}
	chart := Chart{Anomaly: report.Anomalies[shown], Interval: report.Interval}
	findings := inc.shown() // an interval may have closed since the report
	chart.Findings = e.o.Settings().shownFindings(slices.Clone(findings))
	for _, f := range findings {
		chart.Series = append(chart.Series, e.state.Watched[f.Subject].points(&f, first, last))
	}
	return chart, nil
}

// points returns the hours of a finding's series. The finding's own hour has its numbers, which an incomplete interval leaves out
// of the series. w is nil if the subject is no longer watched.
func (w *watched) points(f *Finding, first, last int64) []Point {
	points := []Point{}
	for hour := first; hour <= last; hour++ {
		p := Point{Hour: time.Unix(hour*3600, 0).UTC()}
		if hour == f.At.Unix()/3600 {
			p.Value = f.Value
			p.Usual = &Usual{Value: f.Usual, Low: f.Low, High: f.High}
		} else if w == nil || !w.fill(&p, f, hour) {
			continue
		}
		points = append(points, p)
	}
	return points
}

// fill sets p's numbers from the series of f, and reports whether that has the hour.
func (w *watched) fill(p *Point, f *Finding, hour int64) bool {
	of := func(metric string) *series { return &w.Series[slices.Index(metrics[:], metric)] }
	round := func(x float64) float64 { return math.Round(x*10) / 10 }
	seen := of(f.Metric).History.At(hour)
	p.Value = round(float64(seen.High))
	if f.drop() {
		p.Value = round(float64(seen.Low))
	}
	admitted := of(Requests).History.At(hour).Mean - of(Refusals).History.At(hour).Mean
	if band, known := of(f.Metric).band(f.Metric, hour, int64(admitted)); known {
		p.Usual = &Usual{Value: round(band.Usual), Low: round(band.Low), High: round(band.High)}
	}
	return seen.N > 0
}
