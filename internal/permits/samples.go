package permits

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/mono"
	"weir/shaping"
)

// maxSamples bounds the samples that wait for a report. It is reached at 650,000 requests a second.
const maxSamples = 1 << 16

// promptFor is how long members report promptly after an endpoint was full, has refused a request or has failed.
const promptFor = time.Second

// recorder stands in for the estimator of a member's gate, and keeps what it is told for the coordinator.
type recorder struct {
	wake     func()
	pending  atomic.Bool
	alarming atomic.Bool // one of them is a sign of overload

	mu           sync.Mutex
	observations []shaping.Observation
	taken        []sample
}

// Limit implements shaping.Estimator. The gate goes by its lease instead.
func (r *recorder) Limit() int { return math.MaxInt32 }

// Observe implements shaping.Estimator.
func (r *recorder) Observe(o shaping.Observation) int {
	if o.Sample == shaping.Ignore && !o.Refused {
		return r.Limit()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.observations) == 0 {
		r.pending.Store(true)
	}
	if len(r.observations) < maxSamples {
		r.observations = append(r.observations, o)
	}
	if alarms(o.Sample, o.Refused) && !r.alarming.Swap(true) {
		r.wake()
	}
	return r.Limit()
}

func alarms(kind shaping.Sample, refused bool) bool { return refused || kind == shaping.Drop }

// take returns the samples since the last call. They are valid until the next.
func (r *recorder) take(now mono.Time) []sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.taken = r.taken[:0]
	for _, o := range r.observations {
		r.taken = append(r.taken, sample{kind: o.Sample, refused: o.Refused, latency: o.RTT, age: now.Sub(o.Now), inFlight: o.InFlight})
	}
	r.observations = r.observations[:0]
	r.pending.Store(false)
	r.alarming.Store(false)
	return r.taken
}

// timeline merges the members' samples, so that the coordinator's estimator sees them as one gate would have.
type timeline struct {
	waiting   []shaping.Observation
	latest    mono.Time // of those that the estimator has seen
	skipUntil mono.Time // a new limit has not reached the members yet
}

// collect takes the samples of a report from h.
func (g *ledger) collect(h *holder, samples []sample, now mono.Time) {
	if g.estimator == nil {
		return
	}
	for _, s := range samples {
		o := shaping.Observation{
			RTT:      s.latency,
			InFlight: s.inFlight + g.running - h.running,
			Sample:   s.kind,
			Now:      now.Add(-s.age),
			Refused:  s.refused,
		}
		if g.short { // permits on their way between members are in use too
			o.InFlight = max(o.InFlight, g.held)
		}
		if g.contended && s.refused {
			o.RTT += h.session.link.roundTrip
		}
		if alarms(s.kind, s.refused) {
			g.promptUntil = now.Add(promptFor)
		}
		g.timeline.waiting = append(g.timeline.waiting, o)
	}
}

// estimate gives the estimator the samples that are old enough for all members to have reported that time.
func (g *ledger) estimate(roundTrip time.Duration, now mono.Time) {
	t := &g.timeline
	if len(t.waiting) == 0 {
		return
	}
	until := now.Add(-tickEvery - batchGap)
	if g.contended || g.prompt {
		until = now.Add(-batchGap)
	}
	slices.SortStableFunc(t.waiting, func(a, b shaping.Observation) int { return cmp.Compare(a.Now, b.Now) })
	seen := 0
	for _, o := range t.waiting {
		if o.Now > until {
			break
		}
		seen++
		if o.Now < t.skipUntil {
			continue
		}
		t.latest = max(t.latest, o.Now)
		o.Now = t.latest
		limit := g.queue.Limit()
		g.queue.Observe(o)
		if g.queue.Limit() != limit && g.contended {
			t.skipUntil = now.Add(roundTrip)
		}
	}
	t.waiting = slices.Delete(t.waiting, 0, seen)
}
