package balancer

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/base/mono"
)

// Outcome is how an attempt went.
type Outcome uint8

const (
	Success     Outcome = iota
	Failure             // the endpoint responded with an error
	Fault               // the connection broke before an answer, or the answer was malformed
	Ignore              // nothing can be said about the endpoint, as when the client's request was malformed
	Late                // it did not answer in time
	Unreachable         // no connection was made
	Abandoned           // the client stopped waiting, so the latency is at least that long
)

// Miss is the reason why no endpoint was leased.
type Miss uint8

const (
	OK          Miss = iota
	NoEndpoint       // none is healthy or answers, or there is none at all
	BreakerOpen      // all that are healthy have their breaker open
	NoRoom           // those whose breaker is not open have MaxConnections in flight
)

// String returns ok, no_endpoint, breaker_open or no_room.
func (m Miss) String() string {
	return [...]string{"ok", "no_endpoint", "breaker_open", "no_room"}[m]
}

// Lease is an endpoint held for one attempt. Methods on the zero value do nothing. It is not safe for concurrent use, and only one
// copy may call Done.
type Lease struct {
	e        *Endpoint
	gen      uint32
	fallback bool // from LeaseWithFallback
	forced   bool // taken in spite of the breaker, so without a permit
	reported bool
	good     bool // as a Success that did not break yet
	tunnel   bool
	done     bool

	serverError bool
	refused     bool
	counts      bool // the breaker takes the response as a failure, whatever its outcome
	passes      bool // the breaker takes it as a success
	untimed     bool
	trial       bool      // it began while the endpoint was on trial
	blamed      bool      // it failed, and that is the endpoint's fault
	page        uint32    // see SetPage
	path        uint64    // see Begin
	begun       mono.Time // time of Begin, or 0
	watchedAt   mono.Time // when the endpoint's watch began to follow it, or 0
}

// Untimed keeps the attempt's duration out of the endpoint's latency. It is for a response that the endpoint delays on purpose.
func (l *Lease) Untimed() {
	l.untimed = true
	l.Unwatch()
}

// CountAsFailure says whether the breaker counts the response as a failure, whatever Outcome is reported. Call it before Report,
// and only with [BreakerConfig.Plain]. Passive health still goes by the Outcome.
func (l *Lease) CountAsFailure(counts bool) {
	l.counts = counts
	l.passes = !counts
}

func (l *Lease) isLenient() bool { return !l.fallback && l.e.pool.view.Load().lenient }

// Endpoint returns the leased endpoint, even after Done, or nil.
func (l *Lease) Endpoint() *Endpoint { return l.e }

// Report records the outcome when the response header arrives or the attempt fails. ttfb is the time from sending until then. Only
// the first call before Done counts. It allocates only if the endpoint fails often enough to be ejected.
func (l *Lease) Report(o Outcome, ttfb time.Duration, now mono.Time) {
	if l.e == nil || l.reported || l.done {
		return
	}
	l.reported = true
	e := l.e
	switch o {
	case Ignore:
		l.cancel()
		return
	case Abandoned:
		l.abandon(ttfb, now)
		return
	case Success, Failure:
		e.watch.reset()
		e.setUnreachable(false)
	case Unreachable:
		// An endpoint that has served other requests during a slow connect has only lost a SYN.
		if l.isLenient() && e.answering.servedSince(now.Add(-ttfb)) {
			l.cancel()
			e.faults.Add(1)
			e.latency.atLeast(ttfb, now)
			return
		}
		l.Unwatch()
		e.setUnreachable(true)
	default:
		l.Unwatch()
	}
	if l.serverError {
		e.answering.note(Failure, now)
	} else {
		e.answering.note(o, now)
	}
	l.good = o == Success
	switch o {
	case Success:
		l.succeed(now)
	case Failure:
		e.failures.Add(1)
		l.fail(o, now)
	default:
		e.faults.Add(1)
		e.hurry()
		l.fail(o, now)
	}
	if l.untimed {
		return
	}
	if o == Late {
		e.latency.atLeast(ttfb, now)
	} else {
		e.latency.observe(ttfb, !l.good || l.serverError, now)
	}
	e.waits.Add(uint64(max(0, ttfb.Microseconds()))<<waitsCountBits | 1)
}

// succeed counts a response whose Outcome is Success.
func (l *Lease) succeed(now mono.Time) {
	e := l.e
	if !l.forced {
		e.breaker.Report(l.gen, !l.counts, now)
	} else if e.breaker.unreachable.Load() && l.isLenient() {
		e.breaker.HalfOpen()
	}
	if e.suspect.Load() != 0 {
		e.suspect.Store(0)
	}
	l.noteResponse(now)
	e.refusals.note(l.refused)
	if l.serverError {
		e.serverErrors.Add(1)
	}
	if l.serverError && !l.refused {
		l.failPassively(Success, now)
		return
	}
	e.pool.failedPaths.remove(l.path)
	if l.page != 0 && !l.refused {
		e.pool.served.add(l.page, now)
	}
	e.noteGood(now)
}

// abandon counts a wait that the client ended. It is a failure only if another endpoint would have responded in that time.
func (l *Lease) abandon(wait time.Duration, now mono.Time) {
	l.cancel()
	if wait < latencyNoise {
		return
	}
	e := l.e
	e.latency.atLeast(wait, now)
	v := e.pool.view.Load()
	if l.trial && !v.wouldHaveAnswered(e, wait/2) { // a client that cancels this early must not fail a trial by itself
		l.trial = false
	}
	if v.wouldHaveAnswered(e, wait) {
		l.failPassively(Abandoned, now)
	}
}

// failPassively counts a failure for passive health, but not for the breaker.
func (l *Lease) failPassively(o Outcome, now mono.Time) {
	e, p := l.e, l.e.pool
	if why := l.blame(o, now); why != "" && !p.view.Load().isLast(e, now) {
		p.eject(e, why, now)
	}
}

// cancel ends the attempt without a verdict, and gives the breaker its permit back.
func (l *Lease) cancel() {
	l.Unwatch()
	if !l.forced {
		l.e.breaker.Cancel(l.gen)
	}
}

// Broke records a Failure after a reported Success, such as an error in gRPC trailers. It affects the breaker and passive health,
// but not latency. Only the first call before Done counts.
func (l *Lease) Broke(now mono.Time) {
	if l.e == nil || !l.good || l.done {
		return
	}
	l.good = false
	l.passes = false
	l.e.failures.Add(1)
	l.fail(Failure, now)
}

// Tunnel marks the attempt as a long-lived tunnel. It still counts for load balancing, but no longer as in flight. Only the first
// call before Done counts.
func (l *Lease) Tunnel() {
	if l.e == nil || l.tunnel || l.done {
		return
	}
	l.tunnel = true
	l.e.tunnels.Add(1)
	l.e.endRequest()
}

// Done releases the lease after the last byte. Without a Report, the breaker records no outcome. Further calls do nothing.
func (l *Lease) Done(now mono.Time) {
	if l.e == nil || l.done {
		return
	}
	l.done = true
	if !l.reported {
		l.cancel()
	}
	if l.tunnel {
		l.e.tunnels.Add(-1)
	} else {
		l.e.endRequest()
	}
}

// Lease picks a healthy endpoint that has room, and takes a breaker permit. It prefers endpoints not in tried, which may be nil.
// hint is the key's hash for RingHash and Maglev. The lease is empty unless Miss is OK. If all breakers are open it still returns
// an endpoint, unless failed connections opened them and they aren't lenient. If all fail their probes, it returns one that answers
// requests. It does not allocate, and takes no lock while breakers are closed.
func (p *Pool) Lease(hint uint64, tried *Set, now mono.Time) (Lease, Miss) {
	return p.lease(hint, tried, false, now)
}

// LeaseWithFallback is Lease for a request that has another answer for BreakerOpen. It obeys the breaker of the last endpoint
// too, and any failure that it reports can open that breaker.
func (p *Pool) LeaseWithFallback(hint uint64, tried *Set, now mono.Time) (Lease, Miss) {
	return p.lease(hint, tried, true, now)
}

func (p *Pool) lease(hint uint64, tried *Set, fallback bool, now mono.Time) (Lease, Miss) {
	v := p.viewAt(now)
	for range 3 { // all rounds but the last were lost to somebody who took the last room or permit
		a := picker{v: v, seq: &p.seq, hint: hint, tried: tried, now: now}
		e := a.pick()
		// Leave it to first attempts to find out whether an endpoint is back.
		if e != nil && tried.isRetry() && e.unreachable.Load() {
			a = picker{v: v, seq: &p.seq, hint: hint, tried: tried, now: now, usableOnly: true}
			if usable := a.pick(); usable != nil && !tried.Has(usable) {
				e = usable
			}
		}
		if e == nil || v.isFutile(e, tried) {
			break
		}
		// Any endpoint is a better bet than one to which the request has just failed to connect.
		if v.lenient && !fallback && e.failedToConnect(tried) {
			a = picker{v: v, seq: &p.seq, hint: hint, tried: tried, now: now, alone: true, ignoresBreakers: true}
			return a.forceLease()
		}
		if gen, ok := e.take(v.limit, now); ok {
			return Lease{e: e, gen: gen, fallback: fallback}, OK
		}
	}
	for r := range v.tiers { // Slow path: whatever can be had.
		for _, e := range v.tiers[r].ends {
			if v.isFutile(e, tried) {
				continue
			}
			if gen, ok := e.take(v.limit, now); ok {
				return Lease{e: e, gen: gen, fallback: fallback}, OK
			}
		}
	}
	a := picker{v: v, seq: &p.seq, hint: hint, tried: tried, now: now}
	if v.down {
		return a.despiteProbes(fallback)
	}
	return a.lastResort(fallback)
}

// miss says why nothing could be taken.
func (v *view) miss(now mono.Time) Miss {
	m := NoEndpoint
	for r := range v.tiers {
		for _, e := range v.tiers[r].ends {
			if e.breaker.Ready(now) {
				return NoRoom
			}
			m = BreakerOpen
		}
	}
	return m
}

const (
	// outageTail is how long an outage counts after its last failure. Endpoints that restart together don't return together.
	outageTail = 10 * time.Second
	// suspectFor is how long an endpoint that is in use but failing is not relied on, unless it answers well before.
	suspectFor = 2 * time.Second
)

// fail counts a failed attempt for the breaker and for passive health, and keeps both from shutting out the last endpoint.
func (l *Lease) fail(o Outcome, now mono.Time) {
	e, p := l.e, l.e.pool
	e.outage.fail(o == Unreachable || o == Fault, now)
	f := failure{unreachable: o == Unreachable, isLost: o == Fault, path: uint32(l.path >> 32)} // without the method
	f.page = cmp.Or(l.page, f.path)
	f.served = &p.served
	if l.isLenient() {
		f.begun = l.begun
	}
	f.isLast = p.view.Load().isLast(e, now)
	last := false
	if !l.fallback || o == Fault || o == Unreachable { // else the route prefers its fallback to such answers
		last = f.isLast
		f.spare = last && !l.fallback && !f.unreachable
		f.brief = last || p.inOutage(now)
	}
	why := l.blame(o, now)
	if !l.blamed && !l.fallback {
		f.spare = true
	}
	if l.passes {
		e.breaker.Report(l.gen, true, now)
	}
	tripped := !l.forced && !l.passes && e.breaker.fail(l.gen, f, now)
	if why != "" && !last {
		p.eject(e, why, now)
	} else if last && !l.forced && e.judge(now) != "" {
		tripped = true
	}
	// An endpoint that fails everything can't stand in for the others, even if they fail too.
	failsEverything := tripped && f.spare && e.isSilent(now)
	suspect := f.unreachable || failsEverything || last && tripped
	if suspect {
		e.suspect.Store(int64(now.Add(suspectFor)))
		if last {
			p.noteOutage(now)
		}
	}
}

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
// Lenient breakers finally let it try an unreachable one.
func (a *picker) lastResort(fallback bool) (Lease, Miss) {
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
			if e.breaker.yields() {
				reachable = true
				continue
			}
			e.breaker.shorten() // it may have opened while the pool had others
			if gen, ok := e.take(v.limit, a.now); ok {
				return Lease{e: e, gen: gen, fallback: fallback}, OK
			}
		}
	}
	if fallback || (!reachable && !v.lenient) {
		return Lease{}, BreakerOpen
	}
	a.force = true
	a.ignoresBreakers = v.lenient && (!reachable || a.tried.isRetry())
	return a.forceLease()
}

// forceLease leases the endpoint that a picks, with a permit of its breaker if there is one.
func (a *picker) forceLease() (Lease, Miss) {
	for range 3 { // another request may take the last room first
		if e := a.pick(); e != nil && e.reserve(a.v.limit) {
			e.leases.Add(1)
			gen, ok := e.breaker.Permit(a.now)
			return Lease{e: e, gen: gen, forced: !ok}, OK
		}
	}
	return Lease{}, NoRoom
}

// Peek returns the Miss that Lease or LeaseWithFallback would, ignoring MaxConnections. It changes nothing.
func (p *Pool) Peek(fallback bool, now mono.Time) Miss {
	v, m := p.view.Load(), NoEndpoint
	for i, e := range v.all {
		if v.rank[i] == unusable && !slices.Contains(v.resting, e) {
			continue
		}
		if v.admits(e, fallback, now) {
			return OK
		}
		m = BreakerOpen
	}
	for _, e := range v.failingProbes {
		if e.answering.trusted(now) {
			return OK
		}
	}
	return m
}

const (
	// maxRest is the longest rest: an endpoint that asks for an hour is asked again after this.
	maxRest = 10 * time.Second
	// restGap is how long a wish for a rest, granted or not, makes the pool deaf to others of the endpoint: it bounds the cost of a
	// pool whose every answer is such a wish.
	restGap = 100 * time.Millisecond
	// restAfter is how many failures in a row show that a wish for a rest is about the endpoint, and not about one request.
	restAfter = 4
)

// Rest takes the endpoint out of rotation for d, at most 10 s, as Retry-After asks. It then returns at full weight. Another call
// can only extend the rest; d ≤ 0 does nothing.
//
// Rests count against MaxEject, and the last healthy endpoint never rests. A rest ends early in panic mode, if an ejection needs
// its place, or if no other endpoint is healthy. A resting endpoint is leased if all other breakers are open. Rest is independent
// of Report, and locks the pool at most ten times a second per endpoint.
func (l *Lease) Rest(d time.Duration, now mono.Time) {
	if l.e == nil || d <= 0 || now < mono.Time(l.e.deaf.Load()) {
		return
	}
	l.e.pool.rest(l.e, min(d, maxRest), now)
}

// RestIfFailing is Rest after the Report of a Failure, if the endpoint keeps failing requests that the others don't. It reports
// whether the endpoint rests.
func (l *Lease) RestIfFailing(d time.Duration, now mono.Time) bool {
	if !l.blamed || l.e.failing.Load() < restAfter {
		return false
	}
	l.Rest(d, now)
	return slices.Contains(l.e.pool.view.Load().resting, l.e)
}

func (p *Pool) rest(e *Endpoint, d time.Duration, now mono.Time) {
	p.mu.Lock()
	defer p.unlock()
	e.deaf.Store(int64(now.Add(restGap)))
	if e.draining || e.unhealthy || e.ejected || p.index[e.address] != e || p.view.Load().panics {
		return
	}
	if e.resting {
		e.restEnd = max(e.restEnd, now.Add(d)) // the view is renewed at the old end, and sees the new one
		return
	}
	// e is awake itself: another must be, and there must be room.
	if resting, awake, room := p.rollLocked(); awake < 2 || len(resting) >= room {
		return
	}
	e.resting, e.restEnd, e.since = true, now.Add(d), now
	p.noteLocked(RestBegan, e, "for "+d.String())
	p.rebuildLocked(now)
	p.nudge() // Run must know when it ends
}
