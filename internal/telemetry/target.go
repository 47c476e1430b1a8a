package telemetry

import (
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// TargetResult is how a request with a latency target has fared.
type TargetResult uint8

// The results.
const (
	TargetMet     TargetResult = iota // the response began in time, and was no server error
	TargetMissed                      // the response was late or a server error
	TargetRefused                     // the request got no permit, or was shed
	targetResults
)

var targetResultNames = [targetResults]string{"met", "missed", "refused"}

const (
	serviceSamples = 16               // responses from which the service time is taken
	serviceLasts   = 10 * time.Second // Without responses, a service time counts for this long plus twice itself.
)

// Target follows how a route meets latency targets. Get one from [Route.Target]; safe for concurrent use.
type Target struct {
	results [targetResults]atomic.Uint64

	recent   [serviceSamples]atomic.Int64 // service times, as a ring
	served   atomic.Uint64                // responses ever put into recent
	servedAt atomic.Int64                 // when the last of them began
}

// Target returns the route's record of latency targets.
func (r *Route) Target() *Target { return &r.target }

// Count counts a finished request that had a target.
func (t *Target) Count(r TargetResult) { t.results[r].Add(1) }

// Served records how long an endpoint took to begin a response.
func (t *Target) Served(d time.Duration, now mono.Time) {
	t.recent[(t.served.Add(1)-1)%serviceSamples].Store(int64(d))
	t.servedAt.Store(int64(now))
}

// ServiceTime returns the time within which three of four recent responses began, or 0 if there are none. With the median, half of
// the requests that wait as long as they may would be late.
func (t *Target) ServiceTime(now mono.Time) time.Duration {
	var all [serviceSamples]time.Duration
	recent := all[:min(t.served.Load(), serviceSamples)]
	if len(recent) == 0 {
		return 0
	}
	for i := range recent {
		recent[i] = time.Duration(t.recent[i].Load())
	}
	slices.Sort(recent)
	usual := recent[(len(recent)-1)*3/4]

	// A time above the target keeps requests out of a busy pool, so no response would ever correct it.
	if now.Sub(mono.Time(t.servedAt.Load())) > serviceLasts+2*usual {
		return 0
	}
	return usual
}

// TargetCounts counts a route's requests that had a latency target, and those of them that met it.
type TargetCounts struct{ Requests, Met uint64 }

func (t *Target) counts() TargetCounts {
	met := t.results[TargetMet].Load()
	return TargetCounts{Requests: met + t.results[TargetMissed].Load() + t.results[TargetRefused].Load(), Met: met}
}

// Targets returns the counts of the routes that have had a request with a latency target, by name.
func (h *Hub) Targets() map[string]TargetCounts {
	all := map[string]TargetCounts{}
	for name, r := range h.routes.entries() {
		if c := r.target.counts(); c.Requests > 0 {
			all[name] = c
		}
	}
	return all
}

// target sends all results once there is one, or rate() would miss the first of each.
func (s sink) target(t *Target, route string) {
	if t.counts().Requests == 0 {
		return
	}
	for result, name := range targetResultNames {
		s.counter(latencyTarget, t.results[result].Load(), route, name)
	}
}
