package gateway

import (
	"cmp"
	"sync/atomic"

	"weir/gateway/verdict"
	"weir/telemetry"
)

// The status doesn't use this file's counters. They stay for the released Go API.

// Outcomes returns each route's failures, and the requests by which it is judged. Those leave out refusals and cache hits,
// which say nothing about the application, however many they are.
func (g *Gateway) Outcomes() map[string]telemetry.Outcomes {
	all := g.hub.Outcomes() // first, so that the failures never exceed the requests
	s := g.Snapshot()
	if s == nil {
		return nil
	}
	outcomes := make(map[string]telemetry.Outcomes, len(s.judged))
	for name, judged := range s.judged {
		outcomes[name] = telemetry.Outcomes{Requests: judged.Load(), Failed: all[name].Failed}
	}
	return outcomes
}

// judgedCounter gives a route of s its counter of judged requests. It goes on from the previous snapshot, which may be nil.
func (s *Snapshot) judgedCounter(route string, previous *Snapshot) *atomic.Uint64 {
	counter := new(atomic.Uint64)
	if previous != nil && previous.judged[route] != nil {
		counter = previous.judged[route]
	}
	if s.judged == nil {
		s.judged = map[string]*atomic.Uint64{}
	}
	s.judged[route] = counter
	return counter
}

// showsRouteWorks reports whether a request that did not fail went to an endpoint, or got the route's own response.
func (x *exchange) showsRouteWorks() bool {
	return x.visit.Tries > 0 || x.relay.Reason == verdict.Pass && x.cache.Route == nil
}

// splitCounters count the requests that a route sends to one pool of its split.
type splitCounters struct {
	judged atomic.Uint64
	failed [len(telemetry.Failures{})]atomic.Uint64
}

// countSplit gives a route of s its counters by pool. They go on from the previous snapshot, which may be nil.
func (s *Snapshot) countSplit(r *Route, previous *Snapshot) {
	r.byPool = map[string]*splitCounters{}
	for _, t := range r.Targets {
		if t.Pool == nil {
			continue
		}
		counters := new(splitCounters)
		if previous != nil {
			counters = cmp.Or(previous.splits[r.Conf.Name][t.Pool.Name], counters)
		}
		r.byPool[t.Pool.Name] = counters
	}
	if s.splits == nil {
		s.splits = map[string]map[string]*splitCounters{}
	}
	s.splits[r.Conf.Name] = r.byPool
}

// countAtPool counts a judged request for the pool that its route's split chose, if any.
func (x *exchange) countAtPool(cause telemetry.Failure, failed bool) {
	if x.picked == nil || x.picked.Pool == nil || x.Route.byPool == nil {
		return
	}
	counters := x.Route.byPool[x.picked.Pool.Name]
	counters.judged.Add(1)
	if failed {
		counters.failed[cause].Add(1)
	}
}

// SplitOutcomes is like Outcomes for one pool of a route's split.
func (g *Gateway) SplitOutcomes(route, pool string) (o telemetry.Outcomes) {
	s := g.Snapshot()
	if s == nil {
		return o
	}
	if counters := s.splits[route][pool]; counters != nil {
		for cause := range o.Failed {
			o.Failed[cause] = counters.failed[cause].Load()
		}
		o.Requests = counters.judged.Load()
	}
	return o
}
