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

const (
	// maxSamples bounds the samples that wait for a report.
	maxSamples = 1 << 16

	// While a pool is calm, up to maxMerged successes that end within mergeWithin become one sample.
	mergeWithin = 8 * time.Millisecond
	maxMerged   = 64
)

// promptFor is how long members report promptly after an endpoint was full, has refused a request or has failed.
const promptFor = time.Second

// recorder stands in for the estimator of a member's gate, and keeps what it is told for the coordinator.
type recorder struct {
	wake     func()
	pending  atomic.Bool
	alarming atomic.Bool // one of them is a sign of overload

	mu      sync.Mutex
	merges  bool
	records []record
	taken   []sample
}

// record is the sum of one or more observations.
type record struct {
	shaping.Observation
	requests int
}

// mayJoin reports whether o can be added to r.
func (r *record) mayJoin(o *shaping.Observation) bool {
	plain := func(o *shaping.Observation) bool { return o.Sample == shaping.Success && !o.Refused }
	return plain(&r.Observation) && plain(o) && r.requests < maxMerged && o.Now.Sub(r.Now) < mergeWithin
}

func (r *recorder) setMerging(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.merges = on
}

// Limit implements shaping.Estimator. The gate goes by its lease instead.
func (r *recorder) Limit() int { return math.MaxInt32 }

// Observe implements shaping.Estimator.
func (r *recorder) Observe(o shaping.Observation) int {
	if o.Sample == shaping.Ignore && !o.Refused {
		return r.Limit()
	}
	o.Held = max(o.Held, o.RTT)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch last := len(r.records) - 1; {
	case last >= 0 && r.merges && r.records[last].mayJoin(&o):
		sum := &r.records[last]
		sum.requests++
		sum.RTT += o.RTT
		sum.Held += o.Held
		sum.InFlight += o.InFlight
		if sum.Flow != o.Flow {
			sum.Flow = 0
		}
	case len(r.records) < maxSamples:
		r.records = append(r.records, record{o, 1})
		r.pending.Store(true)
	}
	if alarms(o.Sample, o.Refused) && !r.alarming.Swap(true) {
		r.wake()
	}
	return r.Limit()
}

func alarms(kind shaping.Sample, refused bool) bool { return refused || kind == shaping.Drop }

// take returns the samples since the last call. They are valid until the next.
//
// Two things have no field on the wire, so they take forms that the coordinator of release d5005b3 passes over. An abandoned request is
// of kind Ignore and not refused. A sample of no requests gives the time for which those of the next sample held their permits.
func (r *recorder) take(now mono.Time) []sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.taken = r.taken[:0]
	for _, sum := range r.records {
		s := sample{
			requests: sum.requests,
			kind:     sum.Sample,
			refused:  sum.Refused,
			latency:  sum.RTT / time.Duration(sum.requests),
			age:      now.Sub(sum.Now),
			inFlight: (sum.InFlight + sum.requests/2) / sum.requests,
		}
		if sum.Flow != 0 {
			s.flow = max(1, uint8(sum.Flow))
		}
		if sum.Sample == shaping.Abandoned {
			s.kind = shaping.Ignore
			s.refused = false
		}
		if sum.Sample == shaping.Success && sum.Held > sum.RTT+sum.RTT/8 {
			r.taken = append(r.taken, sample{kind: shaping.Ignore, latency: sum.Held / time.Duration(sum.requests)})
		}
		r.taken = append(r.taken, s)
	}
	r.records = r.records[:0]
	r.pending.Store(false)
	r.alarming.Store(false)
	return r.taken
}

// timeline merges the members' samples, so that the coordinator's estimator sees them as one gate would have.
type timeline struct {
	waiting   []timed
	latest    mono.Time // of those that the estimator has seen
	skipUntil mono.Time // a new limit has not reached the members yet
}

// timed is so many requests that ended at one time.
type timed struct {
	shaping.Observation
	requests int
}

// collect takes the samples of a report from h.
func (led *ledger) collect(h *holder, samples []sample, now mono.Time) {
	if led.estimator == nil {
		return
	}
	var held time.Duration
	for _, s := range samples {
		if s.requests == 0 {
			held = s.latency
			continue
		}
		o := shaping.Observation{
			RTT:      s.latency,
			InFlight: s.inFlight + led.running - h.running,
			Sample:   s.kind,
			Now:      now.Add(-s.age),
			Refused:  s.refused,
			Flow:     uint64(s.flow),
			Held:     held,
		}
		held = 0
		if s.kind == shaping.Ignore && !s.refused {
			o.Sample = shaping.Abandoned
		}
		if led.short { // permits on their way between members are in use too
			o.InFlight = max(o.InFlight, led.held)
		}
		if led.contended && s.refused {
			o.RTT += h.session.link.roundTrip
		}
		if alarms(s.kind, s.refused) {
			led.promptUntil = now.Add(promptFor)
		}
		led.timeline.waiting = append(led.timeline.waiting, timed{o, s.requests})
	}
}

// estimate gives the estimator the samples that are old enough for all members to have reported that time.
func (led *ledger) estimate(roundTrip time.Duration, now mono.Time) {
	t := &led.timeline
	if len(t.waiting) == 0 {
		return
	}
	until := now.Add(-calmReport - batchGap)
	if led.contended || led.prompt {
		until = now.Add(-batchGap)
	}
	slices.SortFunc(t.waiting, func(a, b timed) int { return cmp.Compare(a.Now, b.Now) })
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
		limit := led.queue.Limit()
		led.queue.Observe(o.Observation, o.requests)
		if led.queue.Limit() != limit && led.contended {
			t.skipUntil = now.Add(roundTrip)
		}
	}
	t.waiting = slices.Delete(t.waiting, 0, seen)
}
