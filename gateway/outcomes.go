package gateway

import (
	"sync/atomic"

	"weir/gateway/verdict"
	"weir/telemetry"
)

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
