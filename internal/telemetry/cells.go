package telemetry

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/telemetry/latency"
)

// Counter is a number that only grows. Safe for concurrent use.
type Counter struct{ n atomic.Uint64 }

// Inc adds one.
func (c *Counter) Inc() { c.n.Add(1) }

// Add adds n.
func (c *Counter) Add(n uint64) { c.n.Add(n) }

// Value returns the current count.
func (c *Counter) Value() uint64 { return c.n.Load() }

// Method is a request method as a label. The set is fixed, so clients can't create series.
type Method uint8

// The methods with their own label. All others count as OTHER.
const (
	OTHER Method = iota
	GET
	HEAD
	POST
	PUT
	PATCH
	DELETE
	OPTIONS
	CONNECT
	TRACE
	methods
)

var methodNames = [methods]string{"OTHER", "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"}

// String returns the label.
func (m Method) String() string {
	if m >= methods {
		return methodNames[OTHER]
	}
	return methodNames[m]
}

// MethodOf returns a method's label. Methods are case-sensitive, so "get" is OTHER.
func MethodOf(s string) Method {
	for m := GET; m < methods; m++ {
		if s == methodNames[m] {
			return m
		}
	}
	return OTHER
}

// class is a status code's first digit, or 0 for an invalid status.
type class uint8

const classes = 6

const (
	noStatus    class = 0
	serverError class = 5
)

var classNames = [classes]string{"none", "1xx", "2xx", "3xx", "4xx", "5xx"}

func classOf(status int) class {
	if status < 100 || status > 599 {
		return 0
	}
	return class(status / 100)
}

// Route counts the requests of one route. Get one from [Hub.Route]; safe for concurrent use.
type Route struct {
	requests [methods][classes]atomic.Uint64
	duration histogram
	in, out  Counter
	grpc     [len(grpcNames)]atomic.Uint64
	failures [failureCauses]atomic.Uint64
	target   Target

	abandoned Counter
	outcomes  [outcomeKinds]atomic.Uint64 // all but outcome.Served
	served    latency.Histogram

	Tunnels      Lasting // WebSockets and other tunnels
	EventStreams Lasting // uses only Out
}

// Lasting counts a route's long-lived streams while they are open. Safe for concurrent use.
type Lasting struct {
	open    atomic.Int64
	In, Out Flow // from the client, and to it
}

// Flow counts one direction of those streams. Messages are WebSocket messages or events.
type Flow struct{ Bytes, Messages Counter }

// Begin counts a stream as open.
func (l *Lasting) Begin() { l.open.Add(1) }

// End undoes Begin.
func (l *Lasting) End() { l.open.Add(-1) }

// Observe counts a finished request. status is 0 if the client left first, d runs from the head to the response's last byte, and in and
// out are body bytes. It takes at most five atomic additions and doesn't allocate.
func (r *Route) Observe(m Method, status int, d time.Duration, in, out int64) {
	if m >= methods {
		m = OTHER
	}
	r.requests[m][classOf(status)].Add(1)
	r.duration.observe(d)
	if in > 0 {
		r.in.Add(uint64(in))
	}
	if out > 0 {
		r.out.Add(uint64(out))
	}
}

// grpcNames are the gRPC status labels, by code.
var grpcNames = [...]string{"OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED",
	"RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED"}

// ObserveGRPC counts a gRPC call's final status, in addition to Observe. It ignores invalid codes.
func (r *Route) ObserveGRPC(status int) {
	if uint(status) < uint(len(r.grpc)) {
		r.grpc[status].Add(1)
	}
}

// GRPC returns how many calls ended with a gRPC status.
func (r *Route) GRPC(status int) uint64 { return r.grpc[status].Load() }

// pool is what the endpoints of a pool share.
type pool struct {
	duration  histogram
	retries   Counter
	wait      histogram
	endpoints table[string, Endpoint]
}

// Queue counts the requests that wait for room in one pool. Get one from [Hub.Queue]; safe for concurrent use.
type Queue struct{ pool *pool }

// Waited records a request's time in the queue, whether or not it got a seat.
func (q *Queue) Waited(d time.Duration) { q.pool.wait.observe(d) }

// Endpoint counts the attempts at one endpoint. Get one from [Hub.Endpoint]; safe for concurrent use.
type Endpoint struct {
	requests [classes]atomic.Uint64
	pool     *pool
}

// Observe counts an attempt, without allocating. status is 0 if there was no response, and d is the wait for its head.
func (e *Endpoint) Observe(status int, d time.Duration) {
	e.requests[classOf(status)].Add(1)
	e.pool.duration.observe(d)
}

// PolicyCell counts the decisions of one policy. Get one from [Hub.Policy]; safe for concurrent use.
type PolicyCell struct {
	allowed, refused   Counter
	settled, estimated Counter
	paused, closed     Counter // streams
	wait               histogram
	limitsMessages     atomic.Bool
}

// Allowed counts a request that the policy let pass.
func (p *PolicyCell) Allowed() { p.allowed.Inc() }

// Refused counts a request that the policy refused or, in shadow mode, would have.
func (p *PolicyCell) Refused() { p.refused.Inc() }

// Settled counts a request whose cost came from the policy's settle expression.
func (p *PolicyCell) Settled() { p.settled.Inc() }

// Settles returns how often Settled was called.
func (p *PolicyCell) Settles() uint64 { return p.settled.Value() }

// Estimated counts a request that paid the estimate, because the settle expression failed.
func (p *PolicyCell) Estimated() { p.estimated.Inc() }

// LimitsMessages gives an enforced policy the series of PausedStream and ClosedStream.
func (p *PolicyCell) LimitsMessages() { p.limitsMessages.Store(true) }

// PausedStream counts a wait of a stream's messages for the policy.
func (p *PolicyCell) PausedStream() { p.paused.Inc() }

// ClosedStream counts a stream that the policy has ended.
func (p *PolicyCell) ClosedStream() { p.closed.Inc() }

// Waited counts how long a request waited for the policy.
func (p *PolicyCell) Waited(d time.Duration) { p.wait.observe(d) }

// table interns values by key. The zero value is empty; safe for concurrent use.
type table[K comparable, V any] struct {
	mu sync.Mutex
	m  map[K]*V
}

// get returns the value of k, made and initialised if there is none yet.
func (t *table[K, V]) get(k K, init func(*V)) *V {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.m[k]
	if v == nil {
		if t.m == nil {
			t.m = make(map[K]*V)
		}
		v = new(V)
		if init != nil {
			init(v)
		}
		t.m[k] = v
	}
	return v
}

// retain drops the keys for which keep is false.
func (t *table[K, V]) retain(keep func(K) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.m, func(k K, _ *V) bool { return !keep(k) })
}

// entries returns a copy of the table, whose values are shared.
func (t *table[K, V]) entries() map[K]*V {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.m)
}
