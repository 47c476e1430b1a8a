package overload

import (
	"math"
	"slices"
	"time"

	"weir/internal/base/mono"
)

const (
	leastRound = 10 * time.Millisecond // averages over the pauses of a scheduler
	briefRound = 250 * time.Millisecond
	precise    = 0.04 // noise at which a longer round would tell no more
	certainty  = 1.8  // standard errors
	lossShare  = 0.15 // lost requests for each response that suggest a queue
	failShare  = 0.4  // those that call for a cut in any case
	uniform    = 0.95 // lower quartile over mean, if all requests take the same time
	unseenWork = 1.3  // A short round misses the longest requests.

	// Stretches.
	queueSign   = 1.15 // The server has a queue.
	meanSign    = 1.3  // the same for the mean, which is noisier
	fullStretch = 1.4  // The queue is too long.
	longStretch = 2.5  // It is too long even if only the quick requests notice it.
)

// round measures the server under one limit.
type round struct {
	set       mono.Time // when the limit was set
	holds     mono.Time // when the server got down to it
	drained   bool      // It has got down to it.
	fresh     float64   // lead of the responses to requests that were sent since then
	began     mono.Time // when those responses took over; 0 until then
	answers   sums
	quartiles float64 // sum of the usual lower quartiles of their groups
	stale     float64 // responses to requests that were sent before the limit held
	full      float64 // responses that found all permits in use
	fewest    int     // requests in flight; only a survey notes them
	prompt    float64 // responses; only a survey counts them
	lost      float64 // requests of answering groups that waited longer than the responses, in vain
	heard     float64 // responses since the limit was set
	timeouts  float64 // overdue requests without a response that were sent since then
	due       float64 // responses at which the round is next judged
}

// ratios holds the latest latencies of a round, each divided by its group's usual lower quartile.
type ratios [256]float64

// postpone says that the limit doesn't hold before the given time.
func (r *round) postpone(until mono.Time) { r.holds = max(r.holds, until) }

// await takes a response, and begins the round once the responses show its limit. active requests are expected in flight.
func (r *round) await(req *Request, active, responseTime float64) {
	if req.sent() < r.holds {
		r.fresh = max(0, r.fresh-1)
		return
	}
	r.fresh++
	if r.fresh >= 2+active/16 && float64(req.End.Sub(r.holds)) >= min(responseTime/2, 4*float64(req.Latency)) {
		r.began = req.End
	}
}

// isDue reports whether the round has grown enough to be judged again.
func (r *round) isDue(now mono.Time) bool {
	a := &r.answers
	shortest := max(float64(leastRound), min(a.mean(), 2*a.meanUsual()))
	return a.count >= max(some, r.due, 1.5*r.stale) && float64(now.Sub(r.began)) >= shortest
}

// active returns the requests in flight that the responses account for, by Little's law.
func (r *round) active(now mono.Time) float64 {
	return min(r.answers.meanCrowd(), unseenWork*r.answers.latency/float64(max(1, now.Sub(r.began))))
}

// losses returns the lost requests for each response. Two may be chance.
func (r *round) losses() float64 { return max(0, r.lost-2) / r.answers.count }

// level is the result of a round.
type level struct {
	crowd   float64 // requests in flight
	active  float64 // those that the responses account for, unlike long polls and hung requests
	stretch float64 // lower quartile of the latency, over the usual one
	noise   float64 // standard error of the logarithm of stretch
	mean    float64 // mean latency, over the usual one
	rate    float64 // responses per ns
	length  float64 // in response times
	losses  float64 // lost requests for each response, beyond those that no limit prevents
	brief   bool    // It can get many more responses before a client would notice.
	reached bool    // The demand has used the limit.
}

// level returns the result so far, and puts off the next one.
func (r *round) level(seen ratios, usualLosses float64, now mono.Time) level {
	a := &r.answers
	r.due = 1.25 * a.count
	sorted := seen[:min(int(a.count), len(seen))]
	slices.Sort(sorted)
	n := float64(len(sorted))
	quantile := func(share float64) float64 { return sorted[int(share*n)] }
	elapsed := float64(now.Sub(r.began))
	stretch := quantile(0.25)
	// Equal requests pass in waves, and the first wave meets no queue. So their quartile hides it.
	passesInWaves := r.quartiles > uniform*a.usual && quantile(0) > uniform*stretch && quantile(0.9) < longStretch*stretch
	if passesInWaves {
		stretch = max(stretch, min(a.stretch(), quantile(0.9)))
	}
	return level{
		crowd:   a.meanCrowd(),
		active:  r.active(now),
		stretch: stretch,
		noise:   math.Log(quantile(0.6)/quantile(0.1)) / math.Sqrt(n), // as for a lognormal distribution
		mean:    a.stretch(),
		rate:    a.count / elapsed,
		length:  elapsed / a.mean(),
		losses:  r.losses() - usualLosses,
		brief:   elapsed < float64(briefRound) && a.count < 3*many,
		reached: r.full >= neededShare*a.count,
	}
}

// exceeds reports whether the stretch is certainly above x.
func (l level) exceeds(x float64) bool { return l.stretch > x*math.Exp(certainty*l.noise) }

// isBelow reports whether the stretch is certainly below x.
func (l level) isBelow(x float64) bool { return l.stretch < x*math.Exp(-certainty*l.noise) }

// isLong reports whether the round is precise, or has lasted for so many response times.
func (l level) isLong(times float64) bool { return l.noise < precise || (l.length > times && !l.brief) }

// isQueued reports whether the server's queue seems too long. The quartile overstates a queue if requests differ much in length,
// and outliers raise the mean. So both must agree.
func (l level) isQueued() bool {
	if l.isLosing() { // The longest requests are missing from the mean.
		return l.stretch > meanSign
	}
	if l.stretch > longStretch {
		return l.mean > queueSign || l.stretch > 2*longStretch
	}
	return l.stretch > queueSign && l.mean > meanSign+l.noise && math.Sqrt(l.stretch*l.mean) > fullStretch
}

func (l level) isLosing() bool { return l.losses > lossShare }

// isFailing reports whether so many requests time out that the latency of the others says nothing.
func (l level) isFailing() bool { return l.losses > failShare }
