package telemetry

import (
	"time"

	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/outcome"
)

// Latencies counts requests by duration, in the buckets of the duration metrics.
type Latencies [len(bounds) + 1]uint64

// Quantile interpolates within a bucket, as Prometheus does. It returns false if there is no request.
func (l *Latencies) Quantile(q float64) (time.Duration, bool) {
	var total uint64
	for _, n := range l {
		total += n
	}
	rank, low := q*float64(total), time.Duration(0)
	for i, high := range bounds {
		if n := float64(l[i]); n > 0 && rank <= n {
			return low + time.Duration(float64(high-low)*rank/n), true
		}
		rank, low = rank-float64(l[i]), high
	}
	return low, total > 0
}

// coarsen sorts durations into the buckets of the duration metrics.
func coarsen(c latency.Counts) (l Latencies) {
	var below uint64
	for i, b := range bounds {
		l[i] = uint64(c.UpTo(b)) - below
		below += l[i]
	}
	l[len(bounds)] = uint64(c.Total()) - below
	return l
}

// Traffic counts finished requests.
type Traffic struct {
	Requests, ServerErrors uint64
	Latencies              Latencies            // of the served requests
	Refusals               map[string]uint64    // by reason
	Failures               uint64               // as counted by Route.Fail
	Abandoned              uint64               // as counted by Route.Abandon
	Durations              latency.Counts       // Latencies in finer buckets
	ByOutcome              [outcomeKinds]uint64 // as counted by Route.CountOutcome
}

// outcomeKinds is the number of outcomes.
const outcomeKinds = outcome.Abandoned + 1

// CountOutcome counts what has become of a request. Its duration counts only if it was served.
func (r *Route) CountOutcome(o outcome.Outcome, took time.Duration) {
	if o == outcome.Served {
		r.served.Observe(took)
		return
	}
	r.outcomes[o].Add(1)
}

// FollowTraffic returns a function that reports the traffic of all routes since its last call. Calls must not overlap.
func (h *Hub) FollowTraffic() func() Traffic {
	routes, refusals := map[*Route]Traffic{}, map[string]uint64{}
	return func() Traffic {
		sum, next := Traffic{Refusals: map[string]uint64{}}, make(map[*Route]Traffic, len(routes))
		for _, r := range h.routes.entries() {
			was, is := routes[r], r.traffic()
			next[r] = is
			sum.Requests += is.Requests - was.Requests
			sum.ServerErrors += is.ServerErrors - was.ServerErrors
			sum.Failures += is.Failures - was.Failures
			sum.Abandoned += is.Abandoned - was.Abandoned
			for o, n := range is.ByOutcome {
				sum.ByOutcome[o] += n - was.ByOutcome[o]
			}
			sum.Durations = sum.Durations.Plus(is.Durations.Plus(was.Durations, -1), 1)
		}
		sum.Latencies = coarsen(sum.Durations)
		routes = next
		for reason, c := range h.refusals.entries() {
			n := c.Value()
			sum.Refusals[reason], refusals[reason] = n-refusals[reason], n
		}
		return sum
	}
}

func (r *Route) traffic() (t Traffic) {
	t.Abandoned = r.abandoned.Value()
	t.Failures = r.failed().Total()
	for m := range r.requests {
		t.ServerErrors += r.requests[m][classOf(500)].Load()
	}
	for o := range r.outcomes {
		t.ByOutcome[o] = r.outcomes[o].Load()
	}
	t.Durations = r.served.Read()
	t.ByOutcome[outcome.Served] = uint64(t.Durations.Total())
	t.Requests = uint64(r.duration.counts.Read().Total())
	return t
}

// Counts returns the policy's decisions so far.
func (p *PolicyCell) Counts() (allowed, refused uint64) { return p.allowed.Value(), p.refused.Value() }
