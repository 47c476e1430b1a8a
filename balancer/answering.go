package balancer

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// While probes find no endpoint healthy, real requests have the last word: a full server refuses probes too, and a health
// check can be broken by itself. Taking out an endpoint that answers would turn that into an outage.

// RejectedProbe is the error of a probe that got a response, but not a good one. Hooks.Probe may return it to say that the
// endpoint is running, and so may be tried with requests.
type RejectedProbe struct{ Err error }

func (r RejectedProbe) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r RejectedProbe) Unwrap() error { return r.Err }

const (
	answerCounts = 5 * time.Second        // for so long, a good response outweighs failed probes
	answerGrain  = 100 * time.Millisecond // of answering.goodAt, which spares most requests a write
)

// answering is what requests have lately shown about an endpoint. Times are mono.Time, and 0 is never.
type answering struct {
	goodAt  atomic.Int64 // the last good response
	badAt   atomic.Int64 // the last failure or trial since then
	running atomic.Bool  // the last probe got a response
}

func (a *answering) note(o Outcome, now mono.Time) {
	good := mono.Time(a.goodAt.Load())
	switch {
	case o == Unreachable:
		a.goodAt.Store(0)
		a.badAt.Store(int64(now))
	case o != Success:
		a.badAt.Store(int64(now))
	case good == 0 || now.Sub(good) > answerGrain || a.badAt.Load() != 0:
		a.goodAt.Store(int64(now))
		a.badAt.Store(0)
	}
}

// servedSince reports whether a good response has arrived clearly after t, so that it was not already on its way.
func (a *answering) servedSince(t mono.Time) bool {
	good := mono.Time(a.goodAt.Load())
	return good != 0 && good > t.Add(answerGrain)
}

// trusted reports whether the endpoint gets all requests in spite of its probes: it has just answered well, or it is running
// and its last request did not fail.
func (a *answering) trusted(now mono.Time) bool {
	if good := mono.Time(a.goodAt.Load()); good != 0 && now.Sub(good) < answerCounts {
		return true
	}
	return a.running.Load() && a.badAt.Load() == 0
}

// takeTrial grants one request each trialEvery to a running endpoint whose requests fail.
func (a *answering) takeTrial(now mono.Time) bool {
	bad := a.badAt.Load()
	return a.running.Load() && now.Sub(mono.Time(bad)) >= trialEvery && a.badAt.CompareAndSwap(bad, int64(now))
}

// ServerError marks the response that Report is about to record as a 5xx. That is no failure for the breaker. It counts
// for passive health if other endpoints do better, never lowers the latency, and doesn't outweigh failed probes.
func (l *Lease) ServerError() { l.serverError = true }

// FailsProbes reports whether no endpoint passes its probes.
func (p *Pool) FailsProbes(now mono.Time) bool {
	v := p.view.Load()
	if now >= v.next {
		v = p.refresh(now)
	}
	return v.down
}

// despiteProbes leases an endpoint that answers requests, though all have failed their probes.
func (a *picker) despiteProbes(fallback bool) (Lease, Miss) {
	ends, miss := a.v.failingProbes, NoEndpoint
	start := int(mix(a.hint) % uint64(len(ends)))
	for i := range 2 * len(ends) { // first those that the request has not tried
		e := ends[(start+i)%len(ends)]
		if tried := a.tried != nil && a.tried.Has(e); tried != (i >= len(ends)) {
			continue
		}
		if !e.answering.trusted(a.now) && !e.answering.takeTrial(a.now) {
			continue
		}
		if gen, ok := e.take(a.v.limit, a.now); ok {
			return Lease{e: e, gen: gen, fallback: fallback}, OK
		}
		if !a.v.admits(e, fallback, a.now) {
			continue
		}
		if e.reserve(a.v.limit) {
			e.leases.Add(1)
			return Lease{e: e, forced: true}, OK
		}
		miss = NoRoom
	}
	return Lease{}, miss
}
