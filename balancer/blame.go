package balancer

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file decides whether a failure is the endpoint's fault, or one that any endpoint would have had.

// failedPaths holds the hashes of paths that have failed, and that no endpoint has served since. A path that fails everywhere
// stays in it, unless another takes its slot. Safe for concurrent use.
type failedPaths [64]atomic.Uint64

// add records a failure, and reports whether the path was not failing already. 0 is an unknown path, which is always new.
func (f *failedPaths) add(path uint64) (isNew bool) {
	return path == 0 || f[path%uint64(len(f))].Swap(path) != path
}

func (f *failedPaths) has(path uint64) bool {
	return path != 0 && f[path%uint64(len(f))].Load() == path
}

// remove records a good response. It writes nothing unless the path was failing.
func (f *failedPaths) remove(path uint64) {
	if f.has(path) {
		f[path%uint64(len(f))].CompareAndSwap(path, 0)
	}
}

// maxPeers bounds the endpoints that one is compared with, and so the cost of a failure in a large pool.
const maxPeers = 8

// appendPeers appends up to maxPeers other endpoints that are in rotation, from the preferred tiers first.
func (v *view) appendPeers(peers []*Endpoint, e *Endpoint) []*Endpoint {
	for r := range v.tiers {
		ends := v.tiers[r].ends
		start := int(e.hash % uint64(len(ends)))
		for i := range ends {
			if len(peers) == maxPeers {
				return peers
			}
			if o := ends[(start+i)%len(ends)]; o != e && o.breaker.State() == BreakerStateClosed {
				peers = append(peers, o)
			}
		}
	}
	return peers
}

// hasStandby reports whether e has a tier behind it, which gets requests only when those before it are out or full.
func (v *view) hasStandby(e *Endpoint) bool {
	return len(v.tiers) > 1 && !slices.Contains(v.tiers[len(v.tiers)-1].ends, e)
}

// silentAfter is how long an endpoint must go without a good response before its failures are more than a burst.
const silentAfter = time.Second

func (e *Endpoint) isSilent(now mono.Time) bool {
	good := mono.Time(e.answering.goodAt.Load())
	return good == 0 || now.Sub(good) >= silentAfter
}

// serves reports whether the last attempt of e got a good response, or failed only on a path that was failing already.
func (e *Endpoint) serves() bool {
	return e.answering.goodAt.Load() != 0 && e.newFailures.Load() == 0 && e.watch.overdue.Load() == 0
}

// tally counts attempts, without the repeated failures of a path.
type tally struct{ all, bad float64 }

func (t tally) plus(u tally) tally { return tally{t.all + u.all, t.bad + u.bad} }

// logLikelihood returns the logarithm of the probability of these outcomes at their own failure rate.
func (t tally) logLikelihood() (sum float64) {
	for _, n := range [...]float64{t.bad, t.all - t.bad} {
		if n > 0 {
			sum += n * math.Log(n/t.all)
		}
	}
	return sum
}

// tally returns the attempts of the last seconds.
func (e *Endpoint) tally(seconds uint64, now mono.Time) tally {
	repeats, _ := e.repeats.sumLast(seconds, now)
	all, bad := e.reports.sumLast(seconds, now)
	repeats = min(repeats, bad) // the two windows are not read in one step
	return tally{all: float64(all - repeats), bad: float64(bad - repeats)}
}

const (
	// farMore is how many times more often than its peers an endpoint must fail.
	farMore = 4
	// minEvidence is the logarithm of the likelihood ratio from which two failure rates differ. Chance reaches it about once
	// in a million comparisons.
	minEvidence = 12
)

// isFarWorse reports whether t has farMore times the odds of failure that peers have, and whether chance is ruled out. It is a
// G-test (Sokal and Rohlf, "Biometry"), so it needs few attempts for a large difference, and no minimum number of endpoints.
func (t tally) isFarWorse(peers tally) bool {
	if t.bad*(peers.all-peers.bad) <= farMore*peers.bad*(t.all-t.bad) {
		return false
	}
	return t.logLikelihood()+peers.logLikelihood()-t.plus(peers).logLikelihood() >= minEvidence
}

// failsAlone reports whether e fails far more often than its peers. If the failure is ambiguous, like a 500, it takes a peer
// that serves requests. Otherwise it is enough that the peers don't fail.
func (v *view) failsAlone(e *Endpoint, ambiguous bool, now mono.Time) bool {
	peers := v.appendPeers(make([]*Endpoint, 0, maxPeers), e)
	// Broken endpoints must not excuse each other while another works.
	if slices.ContainsFunc(peers, (*Endpoint).serves) {
		peers = slices.DeleteFunc(peers, func(o *Endpoint) bool { return o.looksBroken(now) })
	}

	// An endpoint that has just broken stands out in the last seconds, and one that fails now and then over the whole window.
	var theirs tally
	for _, seconds := range [...]uint64{2, 5, windowSeconds} {
		theirs = tally{}
		for _, o := range peers {
			theirs = theirs.plus(o.tally(seconds, now))
		}
		if e.tally(seconds, now).isFarWorse(theirs) {
			return true
		}
	}

	// Light traffic is too little for statistics, so the failures in a row decide.
	inARow := e.newFailures.Load()
	onePath := inARow < 2 && e.failing.Load() > inARow
	if onePath {
		return false
	}
	if ambiguous && (!e.isSilent(now) || !slices.ContainsFunc(peers, (*Endpoint).serves)) {
		return false
	}
	var theirsInARow int64
	for _, o := range peers {
		theirsInARow += o.newFailures.Load()
	}
	theirMean := max(theirs.bad, float64(theirsInARow)) / float64(max(1, len(peers)))
	return float64(inARow) > farMore*theirMean
}

// looksBroken reports whether e has stopped serving, and has failed several requests that were not failing elsewhere.
func (e *Endpoint) looksBroken(now mono.Time) bool {
	return e.newFailures.Load() >= 3 && e.isSilent(now)
}

// blame counts a failed attempt, and sets l.blamed if it is the endpoint's fault. It returns why the endpoint should then be
// ejected, or "".
func (l *Lease) blame(o Outcome, now mono.Time) (why string) {
	e := l.e
	v := e.pool.view.Load()
	isNew := o == Unreachable || e.pool.failedPaths.add(l.path)
	e.reports.add(1, 1, now)
	e.failing.Add(1)
	if isNew {
		e.newFailures.Add(1)
	} else {
		e.repeats.add(1, 0, now)
	}

	ambiguous := o == Success || o == Abandoned // a Success that is blamed is a 5xx
	switch {
	case o == Unreachable:
		l.blamed = true
	case !ambiguous && e.isSilent(now) && v.hasStandby(e):
		// The standby gets no requests, so it can't show that it would do better.
		l.blamed = true
	case !isNew:
		l.blamed = false
	case l.trial && v.passive.enabled():
		l.blamed = true
		return withCause(cmp.Or(e.judge(now), "a trial request failed after the last ejection"), o)
	default:
		l.blamed = e.breaker.State() == BreakerStateHalfOpen || v.failsAlone(e, ambiguous, now)
	}
	if !l.blamed {
		return ""
	}
	return withCause(e.judge(now), o)
}

// failureCauses says what has gone wrong in an attempt. A Success that is blamed is a 5xx.
var failureCauses = map[Outcome]string{
	Success:     "a server error",
	Failure:     "an error response",
	Fault:       "a broken connection or response",
	Late:        "a timeout",
	Unreachable: "a failed connection",
	Abandoned:   "no response before the client left",
}

// withCause adds the last failure to the reason for an ejection, which may be "".
func withCause(why string, last Outcome) string {
	if why == "" {
		return ""
	}
	return why + " (last: " + failureCauses[last] + ")"
}
