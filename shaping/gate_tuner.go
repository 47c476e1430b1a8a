package shaping

import (
	"slices"
	"sync"
	"sync/atomic"

	corelane "weir/internal/base/lane"
	"weir/internal/base/mono"
	"weir/shaping/overload"
)

// tuner is an estimator and its mutex.
type tuner struct {
	mu        sync.Mutex
	estimator Estimator
	relays    atomic.Bool          // the gate is leased, so the estimator only passes observations on
	control   *overload.Controller // nil unless the estimator is adaptive
	forecast  forecast
	ceiling   ceiling
	refusing  *overload.Status // the status while the ceiling binds
	floor     int
	limit     int
	batch     batch
	mayBatch  bool // whether there are several lanes
}

// observe passes o on to t.
func (g *Gate) observe(t *tuner, o Observation) {
	if t.relays.Load() && !t.mayBatch {
		t.estimator.Observe(o)
		return
	}
	// While requests wait, the limit binds, and must follow each response.
	isUrgent := o.Sample == Drop || o.Sample == Abandoned || o.Refused || gateState(g.word.Load())&waiting != 0
	if !isUrgent && t.batch.add(o) {
		return
	}
	needsAll := t.control != nil || t.relays.Load() || o.Sample == Drop || o.Sample == Abandoned // A controller counts the responses.
	if needsAll {
		t.mu.Lock()
	} else if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	g.flushLocked(t)
	g.deliverLocked(t, o)
}

// flushLocked passes the batched observations on to t, whose mutex the caller holds.
func (g *Gate) flushLocked(t *tuner) {
	batched := t.batch.take()
	if relay, ok := t.estimator.(batchRelay); ok && len(batched) > 0 {
		t.batch.delivered += len(batched)
		relay.ObserveAll(batched)
		return
	}
	for _, o := range batched {
		g.deliverLocked(t, o)
	}
}

// batchRelay is the estimator of a leased gate, if it takes a whole batch under its own lock.
type batchRelay interface{ ObserveAll([]Observation) }

func (g *Gate) deliverLocked(t *tuner, o Observation) {
	t.batch.delivered++
	if t.relays.Load() {
		t.estimator.Observe(o)
	} else {
		g.observeLocked(t, o)
	}
}

// observeLocked applies o to the limit. The caller holds t's mutex.
func (g *Gate) observeLocked(t *tuner, o Observation) {
	o.InFlight = g.withReserve(o.InFlight)
	o.Crowd = g.withReserve(o.Crowd)
	exempt := t.control != nil && slices.Contains(t.control.Status().Exempt, o.Route)
	if !exempt {
		t.ceiling.observe(o)
	}
	t.forecast.count(o, t.limit)
	switch {
	case t.control == nil:
		t.estimator.Observe(o.forEstimator())
	case o.Sample != Ignore:
		t.control.Observe(o.request())
		t.followForecast()
		if !exempt {
			t.followLaw(o)
		}
	}
	if limit := t.wanted(); limit != t.limit || (t.control != nil && t.status() != g.overload.Load()) {
		t.limit = limit
		g.follow(t, o.Now)
	}
}

func newTuner(e Estimator) *tuner {
	t := &tuner{estimator: e, mayBatch: corelane.Count() > 1}
	if a, ok := e.(adaptive); ok {
		t.control = overload.New(a.initial())
	}
	return t
}

// status returns the reason for the limit of a tuner that has a controller.
func (t *tuner) status() *overload.Status {
	s := t.control.Status()
	if t.limit >= t.control.Limit() {
		return s
	}
	if t.refusing == nil || !slices.Equal(t.refusing.Exempt, s.Exempt) {
		t.refusing = &overload.Status{State: overload.Refusing, Rule: overload.ServersRefuse, Exempt: s.Exempt}
	}
	return t.refusing
}

// followLaw lets vegas or aimd move a limit that the controller has found necessary.
func (t *tuner) followLaw(o Observation) {
	law, ok := t.estimator.(law)
	limit := t.control.Steerable()
	if !ok || limit == 0 {
		return
	}
	if law.Limit() != limit {
		law.adopt(limit, t.control.Usual(), o.Now)
	}
	if law.Limit() == limit { // Otherwise the server is too small for the law's default minimum.
		t.control.Steer(law.Observe(o.forEstimator()) - limit)
	}
}

// followForecast raises an initial limit further, if it has just doubled.
func (t *tuner) followForecast() {
	if limit := t.control.Steerable(); limit >= 2*t.limit && t.control.Status().State == overload.Starting {
		t.control.Steer(max(0, t.forecast.next(t.limit, t.control.Usual())-limit))
	}
}

// wanted returns the limit that the parts of t arrive at.
func (t *tuner) wanted() int {
	if t.control == nil {
		return t.ceiling.limit(t.estimator.Limit(), t.floor)
	}
	t.control.SetBounds(t.floor, t.estimator.(adaptive).highest())
	return t.ceiling.limit(t.control.Limit(), t.floor)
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
	g.mu.Lock()
	used, limit := g.usageLocked()
	g.mu.Unlock()
	if full { // Some permits may be reserved, or on their way between gateways.
		used = max(used, limit)
	}
	g.withTuner(func(t *tuner) {
		t.batch.fit(now)
		if t.control != nil {
			t.control.Expect(t.forecast.Seats)
			t.control.Tick(used, full, now)
		}
	}, now)
}

// follow puts t's limit in force, if t is still the gate's. The caller holds t's mutex.
func (g *Gate) follow(t *tuner, now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tuner.Load() == t {
		g.publishLocked(t)
		g.learnt = t.limit
		g.limitLocked(g.clockLocked(now))
	}
}

func (g *Gate) publishLocked(t *tuner) {
	if t.control != nil {
		g.overload.Store(t.status())
	}
}

// Tune calls f with exclusive access to the estimator, then applies its limit. It returns false if there is no estimator.
func (g *Gate) Tune(f func(Estimator), now mono.Time) bool {
	return g.withTuner(func(t *tuner) { f(t.estimator) }, now)
}

// Served returns the sums since its last call.
func (g *Gate) Served(now mono.Time) (s Served) {
	g.withTuner(func(t *tuner) {
		f := &t.forecast
		s = f.served
		f.served = Served{}
	}, now)
	return s
}

// Expect lets an initial limit grow faster up to e.Seats, and lets so many requests wait for the first response without an alarm.
// A drop cancels that at once. Further calls then do nothing until Served has reported it.
// Expect reports whether the gate's algorithm takes expectations.
func (g *Gate) Expect(e Expectation, now mono.Time) (ok bool) {
	g.withTuner(func(t *tuner) {
		ok = t.control != nil
		if f := &t.forecast; ok && !f.served.Strained {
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
	g.flushLocked(t)
	f(t)
	t.limit = t.wanted()
	g.follow(t, now)
	return true
}
