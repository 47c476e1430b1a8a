package shaping

import (
	"sync"
	"sync/atomic"

	"weir/internal/mono"
)

// tuner is an estimator and its mutex.
type tuner struct {
	mu        sync.Mutex
	estimator Estimator
	relays    atomic.Bool // the gate is leased, so the estimator only passes observations on
	slowStart slowStart
	ceiling   ceiling
	mix       *mix // nil until an observation has a flow
	floor     int
	limit     int
}

// observe passes o on to t.
func (g *Gate) observe(t *tuner, o Observation) {
	if t.relays.Load() {
		t.estimator.Observe(o)
		return
	}
	if o.Sample == Drop || o.Sample == Abandoned {
		t.mu.Lock()
	} else if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	g.observeLocked(t, o)
}

// observeLocked is observe for a caller that holds t's mutex.
func (g *Gate) observeLocked(t *tuner, o Observation) {
	o.InFlight = g.withReserve(o.InFlight)
	raw := o
	raw.Held = max(o.Held, o.RTT)
	scale := 1.0
	if o.Flow != 0 && o.Sample == Success {
		if t.mix == nil {
			t.mix = new(mix)
		}
		even := t.mix.even(o.Flow, o.RTT, o.Now)
		scale = float64(even) / float64(max(1, o.RTT))
		o.RTT = even
	}
	t.ceiling.observe(o)
	e, adapts := t.estimator.(adjustable)
	if adapts {
		t.slowStart.observe(e, raw, scale, t.limit)
	}
	if o.Sample == Abandoned {
		o.Sample = Ignore
	}
	t.slowStart.forecast.count(o, t.limit)
	if t.slowStart.limit == 0 { // another limit would falsify the estimator's experiments
		t.estimator.Observe(o)
	}
	if limit := t.wanted(); limit != t.limit {
		t.limit = limit
		g.follow(t, o.Now)
	}
}

// wanted returns the limit that the parts of t arrive at.
func (t *tuner) wanted() int {
	limit := t.slowStart.active(t.estimator.Limit())
	if e, adapts := t.estimator.(adjustable); adapts {
		limit = min(max(limit, t.floor), highest(e))
	}
	return t.ceiling.limit(limit, t.floor)
}

// Tick lets an adaptive limit act while no request ends. Call it every 100 ms.
func (g *Gate) Tick(now mono.Time) {
	g.mu.Lock()
	full := g.queue.length > 0
	g.mu.Unlock()
	g.tick(full, now)
}

// tick is Tick for a caller that knows whether requests wait while all permits are in use.
func (g *Gate) tick(full bool, now mono.Time) {
	g.withTuner(func(t *tuner) {
		if e, adapts := t.estimator.(adjustable); adapts {
			binds := gateState(g.word.Load()).limit() >= t.limit // otherwise the gate's own limit is the cause
			t.slowStart.tick(e, t.limit, full && binds, now)
		}
	}, now)
}

// follow puts t's limit in force, if t is still the gate's. The caller holds t's mutex.
func (g *Gate) follow(t *tuner, now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tuner.Load() == t {
		g.learnt = t.limit
		g.limitLocked(g.clockLocked(now))
	}
}

// Tune calls f with exclusive access to the estimator, then applies its limit. It returns false if there is no estimator.
func (g *Gate) Tune(f func(Estimator), now mono.Time) bool {
	return g.withTuner(func(t *tuner) { f(t.estimator) }, now)
}

// Served returns the sums since its last call.
func (g *Gate) Served(now mono.Time) (s Served) {
	g.withTuner(func(t *tuner) {
		f := &t.slowStart.forecast
		s = f.served
		f.served = Served{}
	}, now)
	return s
}

// Expect lets an adaptive limit grow faster up to e.Seats, within the estimator's bounds. A sign of overload cancels that at
// once. Further calls then do nothing until Served has reported it.
// Expect reports whether the gate's algorithm takes expectations.
func (g *Gate) Expect(e Expectation, now mono.Time) (ok bool) {
	g.withTuner(func(t *tuner) {
		_, ok = t.estimator.(adjustable)
		if f := &t.slowStart.forecast; ok && !f.served.Strained {
			f.Expectation = e
		}
	}, now)
	return ok
}

func (g *Gate) withTuner(f func(*tuner), now mono.Time) bool {
	t := g.tuner.Load()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t)
	t.limit = t.wanted()
	g.follow(t, now)
	return true
}
