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
// long time, or their latency has doubled.
type abandonment struct {
	wait time.Duration // the mean wait of the requests that caused the last cut

	// The requests that have ended since the first one of a series was abandoned.
	abandoned, answered latencySum

	cutAt       mono.Time // requests that were sent before the last cut don't count
	respondedAt mono.Time
	gap         float64 // ns: the mean time between responses
}

const (
	leastAbandoned = 4    // requests, or the whole limit if that is less
	abandonedShare = 0.25 // of the responses at least
	silentGaps     = 5    // times the mean gap without a response is unusual
	leastSilence   = time.Second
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

func (a *abandonment) restart() {
	a.abandoned = latencySum{}
	a.answered = latencySum{}
}

// abandon takes an abandoned request, and reports whether the limit must be cut. baseline is the latency without
// a queue in ns, or 0 if that is not known.
func (a *abandonment) abandon(o Observation, limit int, baseline float64) bool {
	sent := o.Now.Add(-o.RTT)
	if sent < a.cutAt {
		return false
	}
	a.respondedAt = cmp.Or(a.respondedAt, o.Now)
	a.abandoned.add(o.RTT)
	enough := min(leastAbandoned, limit)
	if int(a.abandoned.count) < enough || o.InFlight < enough {
		return false
	}

	wait := a.abandoned.mean()
	silent := float64(o.Now.Sub(a.respondedAt)) > max(float64(leastSilence), wait/2, silentGaps*a.gap, baseline)
	slow := a.answered.count >= 2 && a.answered.mean() > fullLatency*baseline && wait > baseline
	many := a.abandoned.count >= abandonedShare*a.answered.count
	if !silent && !(slow && many) {
		if a.answered.count >= leastSample {
			a.restart()
		}
		return false
	}
	a.wait = time.Duration(wait)
	a.cutAt = o.Now
	a.restart()
	return true
}
