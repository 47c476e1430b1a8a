package telemetry

import (
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"weir/internal/telemetry/responses"
)

// Hub holds a gateway's metrics, and is safe for concurrent use. Lookups take a lock, so do them when compiling a configuration. The same
// names return the same cell until a Retain method drops it. Counts thus survive reloads, and series stay bounded.
type Hub struct {
	Responses responses.Table // what the clients of each route get

	routes       table[string, Route]
	pools        table[string, pool]
	policies     table[policyKey, PolicyCell]
	cached       table[cacheKey, Counter]
	floods       table[floodKey, Counter]
	compressed   table[compressKey, Counter]
	uncompressed table[string, Counter]
	refusals     table[string, Counter]
	serviceCalls table[string, Counter]
	panics       Counter
	exprs        Counter
	unmirrored   Counter
	tenants      tenantNames
	sources      atomic.Pointer[Sources]
	registry     prometheus.Gatherer
	withoutNames prometheus.Gatherer // the same metrics, with hashes for tenants
}

type policyKey struct{ name, mode string }

type floodKey struct{ listener, kind string }

type cacheKey struct{ route, result string }

type compressKey struct{ route, direction string }

// Handler serves the Prometheus text format and OpenMetrics. It skips unreadable metrics. Beyond four concurrent scrapes it answers 503.
// Scrapes under [WithoutNames] are counted separately.
func (h *Hub) Handler() http.Handler {
	options := promhttp.HandlerOpts{
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: 4,
		EnableOpenMetrics:   true,
	}
	named := promhttp.HandlerFor(h.registry, options)
	hashed := promhttp.HandlerFor(h.withoutNames, options)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(withoutNamesKey{}) != nil {
			hashed.ServeHTTP(w, r)
			return
		}
		named.ServeHTTP(w, r)
	})
}

// Route returns a route's cell.
func (h *Hub) Route(name string) *Route { return h.routes.get(name, nil) }

// Endpoint returns an endpoint's cell.
func (h *Hub) Endpoint(poolName, endpoint string) *Endpoint {
	p := h.pools.get(poolName, nil)
	return p.endpoints.get(endpoint, func(e *Endpoint) { e.pool = p })
}

// Retry returns a pool's retry counter.
func (h *Hub) Retry(poolName string) *Counter { return &h.pools.get(poolName, nil).retries }

// Queue returns the cell of a pool's queue.
func (h *Hub) Queue(poolName string) *Queue { return &Queue{h.pools.get(poolName, nil)} }

// Policy returns a policy's cell for one mode.
func (h *Hub) Policy(name, mode string) *PolicyCell {
	return h.policies.get(policyKey{name, mode}, nil)
}

// CacheRequests returns a route's counter for one cache result. Results must come from a fixed list.
func (h *Hub) CacheRequests(route, result string) *Counter {
	return h.cached.get(cacheKey{route, result}, nil)
}

// Floods returns a listener's counter of HTTP/2 connections closed for flooding. Kinds must come from a fixed list.
func (h *Hub) Floods(listener, kind string) *Counter {
	return h.floods.get(floodKey{listener, kind}, nil)
}

// Compressed returns a route's counter of bytes before ("in") or after ("out") compression.
func (h *Hub) Compressed(route, direction string) *Counter {
	return h.compressed.get(compressKey{route, direction}, nil)
}

// CompressSkipped returns a route's counter of responses left uncompressed for lack of memory.
func (h *Hub) CompressSkipped(route string) *Counter { return h.uncompressed.get(route, nil) }

// Refusal returns the counter of requests refused for a reason. The reasons must come from a fixed list.
func (h *Hub) Refusal(reason string) *Counter { return h.refusals.get(reason, nil) }

// ServiceCalls returns the counter of calls between services whose baggage member is in that state.
func (h *Hub) ServiceCalls(member string) *Counter { return h.serviceCalls.get(member, nil) }

// Panics returns the counter of requests that ended in a panic.
func (h *Hub) Panics() *Counter { return &h.panics }

// ExpressionErrors counts CEL expressions that could not be evaluated for a request.
func (h *Hub) ExpressionErrors() *Counter { return &h.exprs }

// MirrorsDropped counts requests that could not be mirrored.
func (h *Hub) MirrorsDropped() *Counter { return &h.unmirrored }

// RetainListeners drops the cells of listeners that are not named.
func (h *Hub) RetainListeners(names []string) {
	keep := set(names)
	h.floods.retain(func(k floodKey) bool { return keep[k.listener] })
}

// RetainRoutes drops the cells of routes that are not named. Later writes to them are harmless, but not exported.
func (h *Hub) RetainRoutes(names []string) {
	keep := set(names)
	h.routes.retain(func(name string) bool { return keep[name] })
	h.cached.retain(func(k cacheKey) bool { return keep[k.route] })
	h.compressed.retain(func(k compressKey) bool { return keep[k.route] })
	h.uncompressed.retain(func(name string) bool { return keep[name] })
}

// RetainPools drops the cells of pools that are not named, with those of their endpoints.
func (h *Hub) RetainPools(names []string) {
	keep := set(names)
	h.pools.retain(func(name string) bool { return keep[name] })
}

// RetainEndpoints drops the cells of a pool's endpoints that are not named.
func (h *Hub) RetainEndpoints(poolName string, endpoints []string) {
	keep := set(endpoints)
	h.pools.get(poolName, nil).endpoints.retain(func(name string) bool { return keep[name] })
}

// RetainPolicies drops the cells of policies that are not named, in all their modes.
func (h *Hub) RetainPolicies(names []string) {
	keep := set(names)
	h.policies.retain(func(k policyKey) bool { return keep[k.name] })
}

// SetSources replaces the sources that a scrape reads.
func (h *Hub) SetSources(s Sources) { h.sources.Store(&s) }

func set(names []string) map[string]bool {
	m := make(map[string]bool, len(names))
	for _, n := range names {
		m[n] = true
	}
	return m
}
