// Package pool gets a request a seat and an endpoint, and learns from how its attempts end.
//
// A [Registry] compiles pools and keeps their state across reloads: seats, queue, health, breakers and connections. A [Visit] is
// one request's way through a pool. Whatever a visit takes is given back by Leave, exactly once. A request that may have been acted
// on is never repeated unless that is safe. The package does no I/O with clients.
package pool

import (
	"cmp"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/gateway/pool/affinity"
	"weir/gateway/pool/discovery"
	"weir/gateway/pool/load"
	"weir/gateway/pool/pause"
	"weir/gateway/pool/preempt"
	"weir/gateway/pool/probe"
	"weir/gateway/pool/upstream"
	"weir/gateway/request/tenant"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/orca"
	"weir/internal/telemetry"
	"weir/shaping"
	"weir/shaping/permits"
	"weir/shaping/predict"
)

// Pool is a pool under one configuration: immutable settings, and the state that it shares with its versions before and after.
type Pool struct {
	Name   string
	Conf   *config.Pool
	HashOn int // the dimension that picks the endpoint, or -1

	*state
	tenants         *tenant.Classifier
	measured        bool          // each tenant's work is counted, which takes a lock
	calls           *serviceCalls // nil without service_calls
	nameHash        uint64
	sheds           bool // load shedding is configured
	retryOn         retryOn
	breakerStatuses []config.StatusRange // nil unless the breaker is plain
	balance         balancer.Config
	sticks          bool             // load moves no request that has a value of HashOn
	cookie          *affinity.Cookie // nil: the pool sets none
	drains          map[string]bool
	gateConf        shaping.GateConfig       // for one endpoint; see sized
	tuning          *shaping.EstimatorConfig // as configured; nil: the number of seats is fixed
	dial            *upstream.Dial
	check           *probe.Check
	log             *slog.Logger
	watcher         *discovery.Watcher // nil: the endpoints are configured
	names           []string           // configured endpoints that have a host name, as host:port

	fleet  *permits.Node    // nil: the permits are this gateway's own
	shared permits.Settings // what the coordinator needs beyond the gate's settings

	behavior resolved.Pool
	history  *predict.Memory // of the demand; may be nil

	readsLoad bool // the endpoints' load reports are a signal
}

// state is the part of a pool that survives a reload.
type state struct {
	activity   activity
	identity   string
	balancer   *balancer.Pool
	resolved   discovery.Hosts
	gate       *shaping.Gate
	limit      localLimit
	forecast   predict.Gate
	demand     demandState
	load       *load.Pool
	maxTunnels atomic.Int64 // slots
	tunnels    atomic.Int64 // slots in use
	readers    atomic.Int64 // slots in use by streams, and by responses that wait for slow readers
	retries    *telemetry.Counter
	queueWaits *telemetry.Queue
	demo       *demo // nil: the endpoints are real
	liveDial   atomic.Pointer[upstream.Dial]
	liveCheck  atomic.Pointer[probe.Check]

	preemptible preempt.List
	crowd       crowd
	callees     callees
	rejectedAt  atomic.Int64 // mono.Time at which an endpoint last rejected the client certificate

	hasAdvisedProtocol atomic.Bool // whether the log has said that gRPC needs another protocol

	pause          pause.State
	pausedRequests atomic.Int64    // waiting for the pause to end
	pauseBegun     chan<- struct{} // see Registry.PauseBegun

	hostResolved chan struct{} // wakes followFamilies; has room for one

	stop func() // ends probing and resolving, and waits for that; nil until Install

	// applying orders the changes by Install and by discovery. It guards:
	applying  sync.Mutex
	active    *Pool             // the installed version; nil before the first
	estimator shaping.Estimator // of the gate's seats; nil if their number is fixed
	algorithm shaping.Algorithm // of the estimator

	mu        sync.Mutex
	endpoints map[uint64]*endpoint // by the balancer's id
}

// endpoint is the Value of a balancer.Endpoint.
type endpoint struct {
	address string
	member  *balancer.Endpoint
	conns   *upstream.Endpoint
	metrics *telemetry.Endpoint
	reports orca.Endpoint

	rejectedAt atomic.Int64 // mono.Time at which it last rejected the client certificate
}

// attached returns a copy of s.endpoints.
func (s *state) attached() map[uint64]*endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.endpoints)
}

// Pressure returns how loaded the pool is, from 0 to 1, for adaptive limits. Calls must not overlap.
func (p *Pool) Pressure(now mono.Time) float64 { return p.load.Pressure(now) }

// PressureSignal returns the signal that set the last Pressure, and the pool's name.
func (p *Pool) PressureSignal() (signal, pool string) { return p.load.PressureSignal(), p.Name }

// LongStall is how long an endpoint may neither read nor write, where no timeout is configured.
const LongStall = 5 * time.Minute

// stallWithin returns how long an endpoint may leave a request unread, given the idle timeout.
func stallWithin(idle time.Duration) time.Duration { return cmp.Or(max(0, idle), LongStall) }

// HeadDue shortens the deadline of a response head by the pool's timeouts, which run from when the request was sent. 0 is never.
func (p *Pool) HeadDue(sent, due mono.Time) mono.Time {
	return p.headDueWithin(p.Conf.Timeout.ResponseHeader, sent, due)
}

// headDueWithin is HeadDue with another timeout in place of timeout.response_header.
func (p *Pool) headDueWithin(timeout time.Duration, sent, due mono.Time) mono.Time {
	due = cmp.Or(due, mono.Never)
	for _, d := range [...]time.Duration{timeout, p.Conf.Timeout.Total} {
		if d > 0 {
			due = min(due, sent.Add(d))
		}
	}
	if due == mono.Never {
		return 0
	}
	return due
}
