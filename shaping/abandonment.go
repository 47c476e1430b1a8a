package shaping

import (
	"cmp"
	"time"

	"weir/internal/mono"
)

// abandonment tells whether clients give up because the upstream is overloaded.
//
// Most servers finish the requests whose clients have left. Once their queue is longer than the clients wait, all their work is
// wasted, and retries keep it so (Bronson et al., Metastable Failures in Distributed Systems, 2021). No response arrives then, so
// an estimator learns nothing.
//
// A client may also just be impatient. So the other requests must suffer too: either none has been answered for an unusually
// long time, or their latency is well above the baseline.
type abandonment struct {
	wait time.Duration // the mean wait of the requests that caused the last cut

	// The requests that have ended since the first one of a series was abandoned.
	abandoned, answered latencySum
	firstSent, lastEnd  mono.Time // of the abandoned ones

	since       mono.Time // requests that were sent before this don't count
	respondedAt mono.Time
	gap         float64 // ns: the mean time between responses
}

const (
	leastAbandoned = 4           // No fewer requests cause a cut, unless the limit is lower.
	abandonedShare = 0.25        // While responses arrive, a cut needs so many abandoned requests for each of them.
	silentGaps     = 5           // A silence is unusual after so many mean gaps between responses.
	leastSilence   = time.Second // A shorter silence may be a pause of the upstream.
	lastingWaits   = 1.25        // Requests must have been abandoned for so many waits, so that one cancelled burst cuts nothing.
)

// respond takes a response.
func (a *abandonment) respond(o Observation) {
	if a.respondedAt != 0 {
		gap := float64(o.Now.Sub(a.respondedAt))
		a.gap += (min(gap, cmp.Or(silentGaps*a.gap, gap)) - a.gap) / leastSample
	}
	a.respondedAt = o.Now
	if a.abandoned.count > 0 {
		a.answered.add(o.Held)
	}
	if abandonedShare*a.answered.count > max(a.abandoned.count, leastAbandoned) {
		a.restart()
	}
}

// forget disregards the requests that were sent before now, because the limit has been lowered since.
func (a *abandonment) forget(now mono.Time) {
	a.since = now
	a.restart()
}

func (a *abandonment) restart() {
	a.abandoned = latencySum{}
	a.answered = latencySum{}
}

// abandon takes an abandoned request, and reports whether the limit must be cut. baseline is the latency without
// a queue in ns, or 0 if that is not known.
func (a *abandonment) abandon(o Observation, limit int, baseline float64) bool {
	sent := o.Now.Add(-o.RTT)
	if sent < a.since {
		return false
	}
	if a.abandoned.count == 0 || sent.Sub(a.lastEnd) > max(leastSilence, o.RTT) {
		a.restart()
		a.firstSent = sent
	}
	a.lastEnd = o.Now
	a.abandoned.add(o.RTT)
	enough := min(leastAbandoned, limit)
	if int(a.abandoned.count) < enough || o.InFlight < enough {
		return false
	}

	wait := a.abandoned.mean()
	lasting := float64(o.Now.Sub(a.firstSent)) > lastingWaits*wait
	silence := float64(o.Now.Sub(max(a.respondedAt, a.firstSent)))
	silent := lasting && silence > max(float64(leastSilence), wait/2, silentGaps*a.gap, baseline)
	slow := a.answered.count >= 2 && a.answered.mean() > fullLatency*baseline && wait > baseline
	many := a.abandoned.count >= abandonedShare*a.answered.count
	if !silent && !(slow && many) {
		if a.answered.count >= leastSample {
			a.restart()
		}
		return false
	}
	a.wait = time.Duration(wait)
	return true
}
