package analytics

import (
	"math"
	"time"

	"weir/internal/monitor/analytics/anomaly"
	"weir/internal/monitor/analytics/baseline"
	"weir/internal/usage"
)

// The metrics of each subject. Requests include the refused ones. Latency is the mean, in milliseconds.
const (
	Errors   = "errors"
	Latency  = "latency"
	Refusals = "refusals"
	Requests = "requests"
)

// metrics has the gravest first.
var metrics = [...]string{Errors, Latency, Refusals, Requests}

const (
	margin      = 1.5  // times the band's edge, for a finding to begin; times the usual value, for it to go on
	deviations  = 5    // of a Poisson count
	minDelay    = 50   // milliseconds above the usual latency
	minTimed    = 10   // requests behind a mean latency
	unseenDay   = 5    // times the requests of other days, for a weekday that was never seen
	atLimit     = 0.05 // refusals per admitted request, above which a subject runs at its limit
	demandNoise = 0.25 // by which the demand of such a subject may vary
	damping     = 10   // added to both sides of a ratio, so that small numbers make small ratios
)

// series is one metric of one subject.
type series struct {
	History  baseline.History
	Detector anomaly.Detector // learns how far this series often strays from its band
	Pending  float64          // the surprise of a latency that waits for a second interval
}

func measure(metric string, c usage.Counts) (value float64, ok bool) {
	switch metric {
	case Errors:
		return float64(c.Errors), true
	case Refusals:
		return float64(c.Refused), true
	case Latency:
		return 1000 * c.Time.Seconds() / float64(max(c.Requests, 1)), c.Requests >= minTimed
	}
	return float64(c.Requests + c.Refused), true
}

// band returns what is usual in an hour. Only requests can be too low.
func (s *series) band(metric string, hour, admitted int64) (b baseline.Band, ok bool) {
	daily, days := s.History.Daily(hour)
	b, weeks := s.History.Weekly(hour)
	switch {
	case weeks == 0 && metric == Requests: // this may be the first weekend, or the first working day
		b = baseline.Band{Usual: daily.Usual, High: unseenDay * daily.High}
	case weeks == 0:
		b = daily
	case days > 0 && (weeks == 1 || metric != Requests): // a single week may have had a holiday
		b = b.Widen(daily)
	}
	if metric == Requests {
		b.High = max(b.High, s.History.Risen(hour))
	} else {
		b.Low = 0
	}
	if metric == Refusals && daily.Peak > atLimit*float64(admitted) { // at a limit, a little more demand multiplies the refusals
		b.High = max(b.High, daily.Peak, b.Usual+demandNoise*float64(admitted))
	}
	return b, days+weeks > 0
}

// begins sets f's surprise, and reports whether f is both rare for this series and large enough to matter.
func (s *series) begins(f *Finding, learn bool, set *Settings) bool {
	d := &s.Detector
	if !learn {
		scratch := *d
		d = &scratch
	}
	edge := min(max(f.Value, f.Low), f.High)
	f.Surprise, _ = d.Add(f.At, math.Log((f.Value+damping)/(edge+damping)))
	f.Surprise = max(f.Surprise, s.Pending)
	unusual := f.Surprise >= anomaly.Threshold && f.factor() >= set.MinFactor && f.sizable(1, set) &&
		(f.Value > margin*f.High || f.Value < f.Low/margin && 2*(f.Low-f.Value) >= float64(set.MinCount))
	if f.Metric != Latency {
		return unusual && 2*math.Abs(math.Sqrt(f.Value)-math.Sqrt(f.Usual)) >= deviations
	}
	if unusual && s.Pending == 0 { // one long download can raise one mean
		s.Pending = f.Surprise
		return false
	}
	s.Pending = 0
	return unusual
}

// Finding is a series that was unusual, with the numbers of its most unusual interval.
type Finding struct {
	Subject
	Metric   string    `json:"metric" doc:"The affected metric: errors, latency, refusals or requests."`
	At       time.Time `json:"at" doc:"The time of the most unusual interval."`
	Value    float64   `json:"value" doc:"The value in the most unusual interval: milliseconds for latency, otherwise a number of requests."`
	Usual    float64   `json:"usual" doc:"The typical value for that interval, in the same unit as the measured value."`
	Low      float64   `json:"low" doc:"The lower bound of the normal range."`
	High     float64   `json:"high" doc:"The upper bound of the normal range."`
	Surprise float64   `json:"surprise" doc:"A score for how unusual the value was when the anomaly was detected, in bits. Higher is more unusual."`
}

func (f *Finding) drop() bool { return f.Value < f.Usual }

// factor is the ratio between the value and the usual one, whichever is larger.
func (f *Finding) factor() float64 { return (max(f.Value, f.Usual) + 1) / (min(f.Value, f.Usual) + 1) }

// alike reports whether both findings move the same metric the same way.
func (f *Finding) alike(o *Finding) bool { return f.Metric == o.Metric && f.drop() == o.drop() }

// sizable reports whether the difference reaches a share of the smallest one that matters.
func (f *Finding) sizable(share float64, set *Settings) bool {
	if f.Metric == Latency {
		return f.Value-f.Usual >= share*minDelay
	}
	return math.Abs(f.Value-f.Usual) >= share*float64(set.MinCount)
}

// lasts is the lower bar for a finding that has begun, so that an anomaly does not flap.
func (f *Finding) lasts(set *Settings) bool {
	switch {
	case f.factor() < margin:
		return false
	case f.drop():
		return f.Value <= margin*f.Low
	case f.Metric == Requests: // a rise goes on through a quiet night
		return f.Value > f.High || f.factor() >= set.MinFactor && !f.sizable(1, set)
	}
	return f.Value > f.High && f.sizable(0.5, set)
}

func (f *Finding) round() {
	for _, v := range []*float64{&f.Value, &f.Usual, &f.Low, &f.High, &f.Surprise} {
		*v = math.Round(*v*10) / 10
	}
}
