package balancer

import (
	"math/rand/v2"
	"time"

	"weir/internal/mono"
)

const (
	// trialEvery is the longest that a breaker stays open during an outage.
	trialEvery = time.Second
	// outageTail is how long an outage counts after its last failure. Endpoints that restart together don't return together.
	outageTail = 10 * time.Second
	// suspectFor is how long an endpoint that is in use but failing is not relied on, unless it answers well before.
	suspectFor = 2 * time.Second
)

// fail counts a failed attempt for the breaker and for passive health, and keeps both from shutting out the last endpoint.
func (l *Lease) fail(o Outcome, now mono.Time) {
	e, p := l.e, l.e.pool
	f := failure{unreachable: o == Unreachable}
	last := false
	if !l.fallback || o == Fault || o == Unreachable { // else the route prefers its fallback to such answers
		last = p.view.Load().isLast(e, now)
		f.spare = last && !l.fallback && !f.unreachable
		f.brief = last || p.inOutage(now)
	}
	tripped := !l.forced && e.breaker.fail(l.gen, f, now)
	if why := e.judge(false, now); why != "" && !last {
		p.eject(e, why, now)
	} else if why != "" && !l.forced {
		tripped = true
	}
	if f.unreachable || last && tripped {
		e.suspect.Store(int64(now.Add(suspectFor)))
		if last {
			p.noteOutage(now)
		}
	}
}

// isLast reports whether no endpoint but e can be relied on.
func (v *view) isLast(e *Endpoint, now mono.Time) bool {
	for r := range v.tiers {
		for _, o := range v.tiers[r].ends {
			if o != e && o.breaker.State() == BreakerStateClosed && now >= mono.Time(o.suspect.Load()) {
				return false
			}
		}
	}
	return true
}

func (p *Pool) inOutage(now mono.Time) bool { return now < mono.Time(p.outageEnd.Load()) }

// noteOutage gives the endpoints that were shut out another chance, since the last one is no better.
func (p *Pool) noteOutage(now mono.Time) {
	p.outageEnd.Store(int64(now.Add(outageTail)))
	v := p.view.Load()
	for _, e := range v.all {
		e.breaker.shorten()
	}
	if v.next == mono.Never { // none is ejected or resting
		return
	}
	p.mu.Lock()
	defer p.unlock()
	for _, e := range p.members {
		if e.ejected {
			e.inARow = 0
			p.returnLocked(e, now)
		}
		e.restEnd = min(e.restEnd, now)
	}
	p.rebuildLocked(now)
}

// lastResort is what a request gets when no tier has an endpoint to take. If open breakers are the cause, it tries in order: a
// resting endpoint, an unreachable one whose trial is due, and, without a fallback, a reachable one in spite of its breaker.
func (a *ask) lastResort(fallback bool) (Lease, Miss) {
	v := a.v
	if m := v.miss(a.now); m != BreakerOpen {
		return Lease{}, m
	}
	start := rand.IntN(max(1, len(v.resting)))
	for i := range v.resting {
		e := v.resting[(start+i)%len(v.resting)]
		if gen, ok := e.take(v.limit, a.now); ok {
			return Lease{e: e, gen: gen, fallback: fallback}, OK
		}
	}
	reachable := false
	for r := range v.tiers {
		for _, e := range v.tiers[r].ends {
			if !e.breaker.unreachable.Load() {
				reachable = true
				continue
			}
			e.breaker.shorten() // it may have opened while the pool had others
			if gen, ok := e.take(v.limit, a.now); ok {
				return Lease{e: e, gen: gen, fallback: fallback}, OK
			}
		}
	}
	if fallback || !reachable {
		return Lease{}, BreakerOpen
	}
	a.force = true
	for range 3 { // another request may take the last room first
		if e := a.pick(); e != nil && e.reserve(v.limit) {
			e.leases.Add(1)
			return Lease{e: e, forced: true}, OK
		}
	}
	return Lease{}, NoRoom
}

// Peek returns the Miss of Lease at now, or of LeaseWithFallback, supposing that there is room. It changes nothing.
func (p *Pool) Peek(fallback bool, now mono.Time) Miss {
	v, m := p.view.Load(), NoEndpoint
	for _, ends := range [...][]*Endpoint{v.tiers[preferred].ends, v.tiers[other].ends, v.resting} {
		for _, e := range ends {
			if e.breaker.Ready(now) || !fallback && !e.breaker.unreachable.Load() {
				return OK
			}
			m = BreakerOpen
		}
	}
	return m
}
