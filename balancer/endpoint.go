package balancer

import (
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// Endpoint is one address in a pool, which owns it. Safe for concurrent use.
type Endpoint struct {
	Value any // what Hooks.Attach returned; the pool does not touch it

	pool    *Pool
	id      uint64
	address string
	hash    uint64 // of address: its place on rings and in tables
	attrs   atomic.Pointer[attrs]
	weight  atomic.Int64
	breaker *Breaker
	kick    chan struct{} // wakes its prober early

	_        [64]byte // what follows is written on every lease
	inflight atomic.Int64
	tunnels  atomic.Int64 // leases that are of tunnels: not in inflight
	leases   atomic.Uint64
	latency  ewma
	waits    atomic.Uint64 // a Waits
	ramping  atomic.Int64  // mono.Time at which slow start began, +1; 0 is full weight
	failing  atomic.Int64  // failures in a row, for passive health
	suspect  atomic.Int64  // mono.Time before which it is not relied on to stand in for others
	failures atomic.Uint64
	faults   atomic.Uint64

	refusals     refusalShare
	serverErrors atomic.Uint64
	reports      window       // a: all, b: bad ones
	deaf         atomic.Int64 // mono.Time before which nobody listens to wishes for a rest

	newFailures atomic.Int64 // the part of failing whose paths were not failing already
	repeats     window       // a: bad reports whose paths were failing already
	watch       watch
	onTrial     atomic.Bool // it has not responded well since its ejection ended
	unreachable atomic.Bool // it has not responded since a connection failed

	connectFailed atomic.Bool // like unreachable, but Hooks.Connect sets and clears it too
	outOfRotation atomic.Bool // the current view has it in no tier

	elsewhere atomic.Int64 // requests of other gateways
	answering answering
	outage    outage

	healthState // guarded by pool.mu
}

// attrs are what a Reconfigure may change.
type attrs struct {
	name, zone string
	priority   int
}

// healthState is what an endpoint's usability follows from.
type healthState struct {
	unhealthy bool // by probes
	draining  bool // by the operator
	ejected   bool // until ejectEnd
	ejectEnd  mono.Time
	ejectFor  time.Duration // the last ejection
	inARow    int           // ejections
	resting   bool          // at its own wish, until restEnd
	restEnd   mono.Time
	heard     []peerWarning // peers whose breaker is open, at most maxHeard
	unprobed  bool          // it is new, and its first probe is still to finish
	known     bool          // a probe has finished under the present key
	dipped    bool          // a probe has failed since the last Rise good ones
	good, bad int           // probes in a row
	downSince mono.Time     // of unhealthy
	since     mono.Time     // of the present state

	whyUnhealthy, whyEjected string
}

// Address returns ip:port, ready to dial.
func (e *Endpoint) Address() string { return e.address }

// Name returns host:port as configured.
func (e *Endpoint) Name() string { return e.attrs.Load().name }

// Zone returns the zone as configured.
func (e *Endpoint) Zone() string { return e.attrs.Load().zone }

func (e *Endpoint) priority() int { return e.attrs.Load().priority }

// ID returns a number that no other endpoint of this process has.
func (e *Endpoint) ID() uint64 { return e.id }

// InFlight returns the number of active leases, excluding tunnels.
func (e *Endpoint) InFlight() int64 { return e.inflight.Load() }

// Leases returns the number of active leases, including tunnels. It never misses one that is becoming a tunnel.
func (e *Endpoint) Leases() int64 { return e.busy() }

// busy is what balancing by load goes by: a tunnel counts like a request, as with nginx's least_conn and Envoy's LEAST_REQUEST. It does not
// count for MaxConnections.
func (e *Endpoint) busy() int64 { return e.inflight.Load() + e.tunnels.Load() }

var lastID atomic.Uint64

func (p *Pool) newEndpoint(address string, s *parsedEndpoint, c *Config, now mono.Time) *Endpoint {
	e := &Endpoint{pool: p, id: lastID.Add(1), address: address, hash: hashString(address), kick: make(chan struct{}, 1)}
	e.since = now
	e.unprobed = c.Active.Enabled && len(p.members) > 0 // At a start, the quickest probe must not draw all sticky clients.
	e.breaker = NewBreaker(c.Breaker, e.breakerChanged)
	e.describe(s)
	return e
}

// describe sets what comes from the configuration and reports whether that changed how often e is picked.
func (e *Endpoint) describe(s *parsedEndpoint) (changed bool) {
	next := attrs{name: s.name(), zone: s.Zone, priority: s.Priority}
	old := e.attrs.Load()
	if old == nil || *old != next {
		e.attrs.Store(&next)
	}
	return e.weight.Swap(int64(s.Weight)) != int64(s.Weight) || old == nil || old.zone != next.zone
}

func (e *Endpoint) breakerChanged(to BreakerState, wait time.Duration) {
	e.pool.usableChanged()
	switch to {
	case BreakerStateOpen:
		e.pool.nudge() // Run starts to reconnect.
		detail := "for " + wait.String()
		if e.breaker.openedEarly() {
			detail += ", opened early because another gateway's breaker is open"
		}
		e.pool.tell(BreakerOpened, e.Name(), e.address, detail)
	case BreakerStateHalfOpen:
		e.pool.tell(BreakerHalfOpened, e.Name(), e.address, "")
	default:
		e.latency.reset()
		e.pool.tell(BreakerClosed, e.Name(), e.address, "")
	}
}

// reserve counts a request in flight, if there is room.
func (e *Endpoint) reserve(limit int64) bool {
	if limit == 0 {
		e.inflight.Add(1)
		return true
	}
	for {
		n := e.inflight.Load()
		if n >= limit {
			return false
		}
		if e.inflight.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// take counts a lease in, if there is room and the breaker permits.
func (e *Endpoint) take(limit int64, now mono.Time) (gen uint32, ok bool) {
	if !e.reserve(limit) {
		return 0, false
	}
	if gen, ok = e.breaker.Permit(now); !ok {
		e.inflight.Add(-1)
		return 0, false
	}
	e.leases.Add(1)
	return gen, true
}

// Set holds the last 16 endpoints that a request has tried. The zero value is empty. Not safe for concurrent use.
type Set struct {
	ids [16]uint64
	n   uint8
}

// Add adds e, unless it is nil.
func (s *Set) Add(e *Endpoint) {
	if e == nil || s.Has(e) {
		return
	}
	s.ids[s.n%uint8(len(s.ids))] = e.id
	if s.n++; s.n == 2*uint8(len(s.ids)) {
		s.n = uint8(len(s.ids))
	}
}

// isRetry reports whether the request has tried an endpoint. s may be nil.
func (s *Set) isRetry() bool { return s != nil && s.n > 0 }

// Has reports whether the set contains e.
func (s *Set) Has(e *Endpoint) bool {
	return slices.Contains(s.ids[:min(int(s.n), len(s.ids))], e.id)
}

// hurry makes e's next probe come soon. It never blocks.
func (e *Endpoint) hurry() {
	select {
	case e.kick <- struct{}{}:
	default:
	}
}

// startSlowly begins e's ramp. It costs nothing if slow start is off.
func (e *Endpoint) startSlowly(now mono.Time) { e.ramping.Store(int64(now) + 1) }

// forgive makes e start afresh: its latency is unknown, its errors are forgotten, and it starts slowly.
func (e *Endpoint) forgive(now mono.Time) {
	e.failing.Store(0)
	e.newFailures.Store(0)
	e.reports.reset()
	e.repeats.reset()
	e.watch.reset()
	e.latency.reset()
	e.startSlowly(now)
}

// peerWarning is a peer that said that its breaker is open, and how long that counts.
type peerWarning struct {
	node  uint64
	until mono.Time
}

// Waits is a running count of attempts and of the microseconds that they waited for an answer, in one word so that both agree.
// It wraps around: only sums of differences between readings mean something, up to 16 million attempts and 12 days of waiting.
type Waits uint64

const waitsCountBits = 24

// Count returns the number of attempts.
func (w Waits) Count() int { return int(w & (1<<waitsCountBits - 1)) }

// Mean returns the mean wait, or false if there was no attempt.
func (w Waits) Mean() (time.Duration, bool) {
	n := Waits(w.Count())
	return time.Duration(w>>waitsCountBits/max(n, 1)) * time.Microsecond, n > 0
}

// mix is the finalizer of splitmix64: each bit of the result depends on each of x.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// hashString is FNV-1a, mixed: the same in every process, so that gateways agree on rings.
func hashString(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}
