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
	resume    resume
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
	if o.Sample == Drop {
		t.mu.Lock()
	} else if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	g.observeLocked(t, o)
}

// observeLocked is observe for a caller that holds t's mutex.
func (g *Gate) observeLocked(t *tuner, o Observation) {
	if o.Flow != 0 && o.Sample == Success {
		if t.mix == nil {
			t.mix = new(mix)
		}
		o.RTT = t.mix.even(o.Flow, o.RTT, o.Now)
	}
	o.InFlight = g.withReserve(o.InFlight)
	t.ceiling.observe(o)
	if limit := t.ceiling.limit(t.resume.observe(t.estimator, o, t.limit), t.floor); limit != t.limit {
		t.limit = limit
		g.follow(t, o.Now)
	}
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

func (g *Gate) withTuner(f func(*tuner), now mono.Time) bool {
	t := g.tuner.Load()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t)
	t.limit = t.ceiling.limit(t.resume.limit(t.estimator.Limit()), t.floor)
	g.follow(t, now)
	return true
}
