package telemetry

import (
	"slices"
	"sync/atomic"

	"weir/internal/net/grpc"
)

// This file sends the counters by status. Prometheus measures a series' growth from its first sample, so it would miss
// the errors that create a series. Server errors therefore start at 0, but only where there has been traffic.

// usualMethods have a series for server errors before their first request, because a route's first write may be what fails.
var usualMethods = []Method{GET, POST, PUT, PATCH, DELETE}

// routeRequests sends the requests of a route that has had some.
func (s sink) routeRequests(r *Route, route string) {
	for m := range methods {
		isExpected := slices.Contains(usualMethods, m) || hasCounted(r.requests[m][:])
		for code := range class(classes) {
			if n := r.requests[m][code].Load(); n > 0 || (isExpected && code == serverError) {
				s.counter(httpRequests, n, route, m.String(), classNames[code])
			}
		}
	}
}

// routeCalls sends a route's gRPC calls, if it has had any.
func (s sink) routeCalls(r *Route, route string) {
	if !hasCounted(r.grpc[:]) {
		return
	}
	for code := grpc.OK; code.Known(); code++ {
		if n := r.GRPC(code.Number()); n > 0 || code.ServerError() {
			s.counter(grpcResponses, n, route, grpcNames[code.Number()])
		}
	}
}

// endpointRequests sends an endpoint's attempts, if it has had any.
func (s sink) endpointRequests(e *Endpoint, pool, endpoint string) {
	if !hasCounted(e.requests[:]) {
		return
	}
	for code := range class(classes) {
		if n := e.requests[code].Load(); n > 0 || code == serverError || code == noStatus {
			s.counter(upstreamRequests, n, pool, endpoint, classNames[code])
		}
	}
}

func hasCounted(counters []atomic.Uint64) bool {
	for i := range counters {
		if counters[i].Load() > 0 {
			return true
		}
	}
	return false
}
