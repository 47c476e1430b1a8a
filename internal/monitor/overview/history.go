package overview

import (
	"maps"
	"math"
	"slices"
	"time"

	"weir/internal/telemetry"
	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/outcome"
)

// counts is what became of the requests that ended in one step.
type counts struct {
	Served, Limited, NoRoom, Refused, Failed, Abandoned uint64

	Durations latency.Counts      // of the served requests
	Latencies telemetry.Latencies // the same in wider buckets, which 0.9.0 reads
}

func (c counts) plus(d counts) counts {
	c.Served += d.Served
	c.Limited += d.Limited
	c.NoRoom += d.NoRoom
	c.Refused += d.Refused
	c.Failed += d.Failed
	c.Abandoned += d.Abandoned
	c.Durations = c.Durations.Plus(d.Durations, 1)
	for i, n := range d.Latencies {
		c.Latencies[i] += n
	}
	return c
}

// series holds steps by number. Step n ends n steps after 1970.
type series map[int64]counts

func stepAt(t time.Time) int64 { return t.Round(step).UnixNano() / int64(step) }

// trim drops the steps that no history shows, including those from before the clock was set back.
func (s series) trim(now time.Time) {
	last := stepAt(now)
	maps.DeleteFunc(s, func(n int64, _ counts) bool { return n > last+1 || n < last-steps-2*int64(usableFor/step) })
}

// recorder keeps this gateway's steps.
type recorder struct {
	steps series
}

func (r *recorder) record(t telemetry.Traffic, now time.Time) {
	c := counts{
		Served:    t.ByOutcome[outcome.Served],
		Limited:   t.ByOutcome[outcome.Limited],
		NoRoom:    t.ByOutcome[outcome.NoRoom],
		Refused:   t.ByOutcome[outcome.Refused],
		Failed:    t.ByOutcome[outcome.Failed],
		Abandoned: t.ByOutcome[outcome.Abandoned],
		Durations: t.Durations,
		Latencies: t.Latencies,
	}
	r.steps[stepAt(now)] = r.steps[stepAt(now)].plus(c)
	r.steps.trim(now)
}

func (b *Board) ownSteps() series {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.own.steps)
}

// adoptSteps moves a peer's steps to this gateway's clock, and keeps those that the peer lost in a restart.
func adoptSteps(old, next *traffic) {
	all, skew := series{}, int64(time.Since(next.Now)/step)
	if old != nil {
		maps.Copy(all, old.Steps)
	}
	for n, c := range next.Steps {
		all[n+skew] = c
	}
	all.trim(time.Now())
	next.Steps = all
}

// History is the response to GET /api/v1/history. Its lists are the oldest step first, in requests a second.
type History struct {
	StepSeconds float64    `json:"step_s" doc:"The length of each time step, in seconds."`
	Until       time.Time  `json:"until" doc:"The end of the last time step."`
	Nodes       []string   `json:"nodes" doc:"The gateways that are currently reporting traffic."`
	Unreachable []string   `json:"unreachable" doc:"The gateways that did not respond and are not included in the results."`
	Served      []float64  `json:"served" doc:"Served requests per second for each time step, oldest first."`
	Limited     []float64  `json:"limited" doc:"Requests per second rejected by a policy, for each time step, oldest first."`
	NoRoom      []float64  `json:"no_room" doc:"Requests per second rejected because of overload, for each time step, oldest first."`
	Refused     []float64  `json:"refused" doc:"Requests per second that weir refused for another reason, such as a missing route or wrong credentials, for each time step, oldest first."`
	Failed      []float64  `json:"failed" doc:"Failed requests per second for each time step, oldest first."`
	Abandoned   []float64  `json:"abandoned" doc:"Requests per second whose client left before the response began, for each time step, oldest first."`
	P50         []*float64 `json:"p50_ms" doc:"The median latency of served requests for each time step, in milliseconds. Null for steps without any."`
	P99         []*float64 `json:"p99_ms" doc:"The 99th percentile of that latency for each time step, in milliseconds. Null for steps without served requests."`
}

// History returns the fleet's last 15 minutes.
func (b *Board) History() History {
	others := b.traffic.gather()
	others.current[b.from.Node] = &traffic{Steps: b.ownSteps()}
	return history(others, time.Now())
}

// history adds up the gateways. It ends with the last step that all of them have reported, so that a chart does not end in a dip.
func history(a answers[traffic], now time.Time) History {
	newest := stepAt(now.Truncate(step))
	sum, first, last := series{}, newest+1, newest
	for i, t := range append(slices.Collect(maps.Values(a.current)), a.past...) {
		var reported int64
		for n, c := range t.Steps {
			sum[n], first, reported = sum[n].plus(c), min(first, n), max(reported, n)
		}
		if i < len(a.current) && newest-reported <= int64(usableFor/step)+1 {
			last = min(last, reported)
		}
	}
	first = max(first, last-steps+1)
	n := max(0, last-first+1)
	h := History{
		StepSeconds: step.Seconds(),
		Until:       time.Unix(0, last*int64(step)).UTC(),
		Nodes:       slices.Sorted(maps.Keys(a.current)),
		Unreachable: a.unreachable,
		Served:      make([]float64, n),
		Limited:     make([]float64, n),
		NoRoom:      make([]float64, n),
		Refused:     make([]float64, n),
		Failed:      make([]float64, n),
		Abandoned:   make([]float64, n),
		P50:         make([]*float64, n),
		P99:         make([]*float64, n),
	}
	rate := func(n uint64) float64 { return float64(n) / step.Seconds() }
	for i := range n {
		c := sum[first+i]
		h.Served[i], h.Limited[i], h.NoRoom[i], h.Failed[i] = rate(c.Served), rate(c.Limited), rate(c.NoRoom), rate(c.Failed)
		h.Refused[i] = rate(c.Refused)
		h.Abandoned[i] = rate(c.Abandoned)
		h.P50[i], h.P99[i] = c.millis(0.5), c.millis(0.99)
	}
	return h
}

func (c *counts) millis(quantile float64) *float64 {
	d, ok := c.Latencies.Quantile(quantile)
	if !ok {
		return nil
	}
	var requests uint64
	for _, n := range c.Latencies {
		requests += n
	}
	if c.Durations.Total() >= float64(requests) { // No older release has served any of them.
		d = c.Durations.Quantile(quantile)
	}
	return new(round(d.Seconds() * 1000))
}

func round(x float64) float64 { return math.Round(x*1000) / 1000 }
