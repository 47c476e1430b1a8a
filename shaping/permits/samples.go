package permits

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

const (
	// maxSamples bounds the samples that wait for a report.
	maxSamples = 1 << 16

	// While a pool is calm, up to maxMerged similar successes that end within mergeWithin become one sample.
	mergeWithin = 8 * time.Millisecond
	maxMerged   = 64
	mergeDepth  = 8 // records that are searched for a similar one

	// Below these values, all latencies and all crowds are similar.
	shortLatency = 2 * time.Millisecond
	smallCrowd   = 4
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

// record is the sum of one or more observations. Now is that of the first.
type record struct {
	shaping.Observation
	requests int
	later    time.Duration // sum of the times by which the others ended after Now
}

// mayJoin reports whether o can be added to r. The mean must not hide a prompt answer, or the crowd in which it was given.
func (r *record) mayJoin(o *shaping.Observation) bool {
	plain := func(o *shaping.Observation) bool { return o.Sample == shaping.Success && !o.Refused }
	if r.Route != o.Route || !plain(&r.Observation) || !plain(o) {
		return false
	}
	if r.requests == maxMerged || o.Now.Sub(r.Now) >= mergeWithin {
		return false
	}
	return nearMean(o.RTT, r.RTT, r.requests, shortLatency) &&
		nearMean(o.Held, r.Held, r.requests, shortLatency) &&
		nearMean(o.Crowd, r.Crowd, r.requests, smallCrowd)
}

// nearMean reports whether v and the mean of n values differ by at most a quarter, or are both below small.
func nearMean[T int | time.Duration](v, sum T, n int, small T) bool {
	lower, higher := min(v*T(n), sum), max(v*T(n), sum)
	return higher < small*T(n) || higher-lower <= lower/4
}

func (r *record) add(o *shaping.Observation) {
	r.requests++
	r.later += o.Now.Sub(r.Now)
	r.RTT += o.RTT
	r.Held += o.Held
	r.InFlight += o.InFlight
	r.Crowd += o.Crowd
	if r.Flow != o.Flow {
		r.Flow = 0
	}
}

// similarLocked returns a recent record that o can be added to, or nil.
func (r *recorder) similarLocked(o *shaping.Observation) *record {
	if !r.merges {
		return nil
	}
	for i := len(r.records) - 1; i >= max(0, len(r.records)-mergeDepth); i-- {
		if r.records[i].mayJoin(o) {
			return &r.records[i]
		}
	}
	return nil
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
	r.ObserveAll([]shaping.Observation{o})
	return r.Limit()
}

// ObserveAll is Observe for a batch.
func (r *recorder) ObserveAll(batch []shaping.Observation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range batch {
		if o.Sample != shaping.Ignore || o.Refused {
			r.addLocked(o)
		}
	}
}

func (r *recorder) addLocked(o shaping.Observation) {
	o.Held = max(o.Held, o.RTT)
	switch sum := r.similarLocked(&o); {
	case sum != nil:
		sum.add(&o)
	case len(r.records) < maxSamples:
		r.records = append(r.records, record{Observation: o, requests: 1})
		r.pending.Store(true)
	}
	if alarms(o.Sample, o.Refused) && !r.alarming.Swap(true) {
		r.wake()
	}
}

func alarms(kind shaping.Sample, refused bool) bool { return refused || kind == shaping.Drop }

// take returns the samples since the last call. They are valid until the next.
//
// Some things have no field on the wire, so they take forms that older coordinators pass over. An abandoned request is of kind Ignore
// and not refused. A sample of no requests describes the next one: its latency is Held, its age in microseconds is Route, and its
// inFlight is Crowd. Release f0d251f knows only Held, and d5005b3 none of these.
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
			age:      now.Sub(sum.Now) - sum.later/time.Duration(sum.requests),
			inFlight: (sum.InFlight + sum.requests/2) / sum.requests,
		}
		if sum.Flow != 0 {
			s.flow = max(1, uint8(sum.Flow))
		}
		if sum.Sample == shaping.Abandoned {
			s.kind = shaping.Ignore
			s.refused = false
		}
		prefix := sample{
			kind:     shaping.Ignore,
			latency:  sum.Held / time.Duration(sum.requests),
			age:      time.Duration(sum.Route) * time.Microsecond,
			inFlight: (sum.Crowd + sum.requests/2) / sum.requests,
		}
		r.taken = append(r.taken, prefix, s)
	}
	r.records = r.records[:0]
	r.pending.Store(false)
	r.alarming.Store(false)
	return r.taken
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
	var prefix sample
	for _, s := range samples {
		if s.requests == 0 {
			prefix = s
			continue
		}
		o := shaping.Observation{
			RTT:      s.latency,
			InFlight: s.inFlight + led.running - h.running,
			Sample:   s.kind,
			Now:      now.Add(-s.age),
			Refused:  s.refused,
			Flow:     uint64(s.flow),
			Held:     max(prefix.latency, s.latency),
			Route:    uint32(prefix.age.Microseconds()),
		}
		sent := o.Now.Add(-o.Held)
		o.Crowd = led.fleetCrowd(h, prefix.inFlight, sent)
		// The controller would take too high an estimate for proof that the server has room beyond the limit.
		if !slices.Contains(led.lastStatus.Exempt, o.Route) {
			o.Crowd = min(o.Crowd, led.limitAt(sent))
		}
		prefix = sample{}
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
		led.samples = append(led.samples, timed{o, s.requests})
	}
}

// estimate gives the estimator the samples that have arrived. Another member may still report earlier ones.
func (led *ledger) estimate(now mono.Time) {
	slices.SortFunc(led.samples, func(a, b timed) int { return cmp.Compare(a.Now, b.Now) })
	for _, o := range led.samples {
		led.queue.Observe(o.Observation, o.requests)
		led.noteLimit(o.Now, now)
	}
	led.samples = led.samples[:0]
}
