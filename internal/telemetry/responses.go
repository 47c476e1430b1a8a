package telemetry

import "weir/internal/telemetry/responses"

// Abandon counts a request whose client left before the response began. Call it after Observe.
func (r *Route) Abandon() { r.abandoned.Inc() }

func (s sink) impatientRoutes(routes []string) {
	for _, route := range routes {
		s.gauge(httpImpatient, 1, route)
	}
}

// responses sends what the clients of the given routes got. Counters are also sent at 0, or rate() would miss their first counts.
func (s sink) responses(t *responses.Table, routes map[string]bool) {
	for key, n := range t.Totals() {
		if !routes[key.Route] {
			continue
		}
		if key.Pool == "" {
			s.counter(httpTooMany, n.Limited, key.Route, "", "gateway")
			continue
		}
		s.counter(httpTooMany, n.Throttled, key.Route, key.Pool, "endpoint")
		s.counter(httpUnanswered, n.Overdue, key.Route, key.Pool)
	}
	recent := map[string]responses.Sample{}
	for key, r := range t.Reports() {
		recent[key.Route] = recent[key.Route].Plus(r.Recent)
	}
	for route, sample := range recent {
		if v := sample.View(); v != nil && v.P50 > 0 && routes[route] {
			s.gauge(httpWait, v.P50/1000, route, "50")
			s.gauge(httpWait, v.P99/1000, route, "99")
		}
	}
}
