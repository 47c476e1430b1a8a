package pool

import (
	"slices"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/gateway/pace"
	"weir/gateway/pool/load"
	"weir/gateway/pool/preempt"
	"weir/gateway/pool/upstream"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/shaping"
	"weir/shaping/work"
)

// Client is what a visit needs to know about the client's side.
type Client interface {
	Gone() bool       // the client has closed its side
	Replayable() bool // the whole request can be sent again
}

// Visit holds what one request has in a pool: a deadline, a seat, a lease and perhaps a tunnel slot. It belongs to one goroutine
// and does not allocate. The steps are, in order:
//
//	Enter, SetDeadline, Pace, TakeSeat
//	Lease, Report, Retry  (once for each attempt)
//	Leave, Reset
type Visit struct {
	// Set by the caller.
	Request  *request.Request
	Client   Client
	Memory   interface{ Hold(int, budget.Need) bool } // may be nil
	Degraded load.Features                            // switched off when the request arrived
	Begun    mono.Time                                // when the current attempt began; waits in the pool move it forward

	BodyStalled bool       // whether the response's body stalled; set it before Leave
	Overrides   *Overrides // of the request's route; may be nil
	Route       uint32     // see shaping.Observation.Route

	HasStandby  bool // a fallback answers if no endpoint is healthy, so failed probes have the last word
	LongPoll    bool // the endpoint delays its response on purpose, so Lease frees the permit and the wait is not measured
	Preemptible bool // a request of higher priority may cancel an attempt; see Preempted

	Deadline
	Pool      *Pool         // nil before Enter
	Queued    time.Duration // spent waiting for seats
	PausedFor time.Duration // spent waiting for pauses to end
	Tries     int           // attempts in this pool
	Endpoint  string        // of the last attempt
	Result    Result        // of the last attempt
	HeadAt    mono.Time     // when the last attempt got its response head or failed
	Sent      bool          // some attempt, in any pool, may have reached an endpoint

	hasFallback bool // see Lease
	isExempt    bool // seat is no permit; see shaping.Gate.TryEnterExempt
	generation  generation
	response    *http1.Head
	hash        uint64
	tie         tie
	seat        shaping.Seat
	work        work.Hold      // counts the seat for its tenant
	lease, next balancer.Lease // next is held between Retry and Lease
	tried       balancer.Set
	failovers   failovers
	slot        *atomic.Int64 // the pool's count of tunnels or of slow readers that includes the request
	preemption  preempt.Request
	call        chainedCall
}

// Enter directs the request to p, and refuses it if load must be shed. A fallback is not sheddable: it has passed that test before.
func (v *Visit) Enter(p *Pool, sheddable bool) verdict.Verdict {
	v.Pool = p
	p.activity.mark()
	v.Request.Enter(request.StageBody, v.Begun)
	if sheddable && p.sheds && !v.followsAdmittedCall() {
		crowds := func() bool {
			return !slices.Contains(p.gate.Overload().Exempt, v.Route) && p.load.Crowds(p.tenants.Class(v.Request))
		}
		if retry, shed := p.load.ShedBy(v.sheddingRolls(), load.Band(v.Request.Priority), crowds); shed {
			v.noteHeldCall(v.Begun, v.Begun, true)
			return verdict.Verdict{Reason: verdict.Shed, Retry: retry, Detail: "the service is overloaded " +
				"and is serving higher-priority requests first"}
		}
	}
	if v.isChained() {
		v.countCall()
	}
	v.findTie()
	return verdict.Verdict{}
}

// SetDeadline sets when the response head is due: the route's timeout after Begun, or the client's own deadline if that is sooner.
// It refuses a request whose client has stopped waiting already. It needs no pool.
func (v *Visit) SetDeadline(timeout time.Duration) verdict.Verdict {
	v.Deadline = Deadline{}
	if timeout > 0 {
		v.Due = v.Begun.Add(timeout)
	}
	if h := v.Request.Head; h.First(http1.GRPCTimeout) >= 0 || h.First(http1.XRequestTimeout) >= 0 {
		v.readClient(v.Request)
	}
	if v.ByClient && v.Due <= v.Begun {
		return verdict.Verdict{Reason: verdict.UpstreamTimeout, Detail: "the client's deadline expired before the request was sent to an endpoint"}
	}
	return verdict.Verdict{}
}

// Pace waits until a request body of n bytes that is whole in memory may go, but not beyond the deadline.
func (v *Visit) Pace(upload *pace.Body, n int64) verdict.Verdict {
	if n == 0 || !upload.Paced() {
		return verdict.Verdict{}
	}
	v.Request.Enter(request.StageBandwidth, v.Begun)
	inTime := func() bool { return mono.Now() < v.latest() }
	for n > 0 {
		sent := upload.Next(int(n), inTime, func() bool { return !inTime() || v.Client.Gone() })
		if sent == 0 && !inTime() {
			return verdict.Verdict{Reason: verdict.QueueTimeout, Detail: "the bandwidth limit is too low to send the body in time"}
		} else if sent == 0 {
			return verdict.Gone
		}
		n -= int64(sent)
	}
	v.Begun = mono.Now()
	return verdict.Verdict{}
}

// TakeSeat takes a seat in the pool, and queues for one if none is free.
func (v *Visit) TakeSeat() verdict.Verdict {
	p := v.Pool
	if p.tuning != nil && v.takeExemptSeat() {
		return verdict.Verdict{}
	}
	if p.measured {
		return v.takeMeasuredSeat()
	}
	seat, free := p.gate.TryEnterAs(shaping.Class{Band: load.Band(v.Request.Priority)}, v.Begun)
	v.seat = seat
	if free {
		return verdict.Verdict{}
	}
	return v.preemptOrQueue(p.tenants.Class(v.Request))
}

// takeExemptSeat reports whether the request may run beside the adaptive limit.
func (v *Visit) takeExemptSeat() bool {
	p := v.Pool
	v.seat, v.isExempt = p.gate.TryEnterExempt(v.Route)
	if v.isExempt && p.measured {
		v.beginWork(p.tenants.Class(v.Request))
	}
	return v.isExempt
}

// takeMeasuredSeat is TakeSeat in a pool that counts each tenant's work.
func (v *Visit) takeMeasuredSeat() verdict.Verdict {
	p, r := v.Pool, v.Request
	class := p.tenants.Class(r)
	seat, free := p.gate.TryEnterAs(class, v.Begun)
	v.seat = seat
	if !free {
		if refused := v.preemptOrQueue(class); refused.Refuses() {
			return refused
		}
	}
	v.beginWork(class)
	return verdict.Verdict{}
}

// beginWork counts the request as its tenant's work.
func (v *Visit) beginWork(class shaping.Class) {
	hold, isNew := v.Pool.load.Work.Begin(class, v.Begun)
	v.work = hold
	if isNew {
		hold.Name(v.tenantName())
	}
}

// Lease begins an attempt and returns its endpoint. It can refuse only the first attempt in a pool, as Retry picks the later
// endpoints. hasFallback says that the route's fallback would answer if all breakers were open.
func (v *Visit) Lease(hasFallback bool) (*upstream.Endpoint, verdict.Verdict) {
	v.hasFallback = hasFallback
	if v.Tries > 0 {
		v.lease.Done(v.HeadAt)
		v.failovers.moves = false
		v.Begun = mono.Now()
	} else {
		v.Pool.balancer.Budget().Request(v.Begun) // only here, so that refused requests earn no retries
		miss := v.pickFirst()
		v.Pool.activity.mark() // The pool may have gone idle while the request waited for a pause or for bandwidth.
		if miss != balancer.OK {
			v.Pool.demand.unsent.Add(1)
		}
		if miss == balancer.NoRoom && v.isTied() {
			return nil, verdict.Verdict{Reason: verdict.QueueFull, Detail: "all connections to the client's endpoint are in use"}
		}
		if miss != balancer.OK {
			return nil, v.Pool.missVerdict(miss, v.Begun)
		}
	}
	v.lease = v.next
	v.next = balancer.Lease{}
	e := v.lease.Endpoint()
	v.tried.Add(e)
	v.describe()
	v.Tries++
	v.Endpoint = e.Name()
	if r := v.Request; r.Trace.Recording {
		r.Enter(request.StageAttempt, v.Begun)
		s := r.Stage()
		s.Span, s.Pool, s.Endpoint, s.Address, s.TLS = telemetry.NewSpanID(), v.Pool.Name, v.Endpoint, e.Address(), v.Pool.Conf.TLS.Enabled
	}
	switch {
	case v.LongPoll:
		v.lease.Untimed()
		v.Pool.demand.polls.Add(1)
		v.BecomeTunnel(v.Begun)
	case v.isExempt: // Cancelling the request would free no permit.
	case v.Preemptible && !v.Finishes(): // a server that doesn't notice a cancellation would stay as busy as before
		v.allowPreemption()
	}
	return e.Value.(*endpoint).conns, verdict.Verdict{}
}

// Finishes reports whether the request keeps its permit and its connection if its client stops waiting. A long poll has no
// permit to keep.
func (v *Visit) Finishes() bool {
	return v.Pool.Conf.Connections.OnDisconnect == "finish" && !v.LongPoll
}

// Abandon records how the attempt has ended for the client, while the endpoint is still working on it. The visit keeps its permit
// and its lease. Report follows once the endpoint has answered or timed out, and Retry does not.
func (v *Visit) Abandon(r Result) {
	v.Result = r
	v.Sent = true
	if v.Request.Trace.Recording {
		s := v.Request.Stage()
		s.Fault = faults[r.Fault].name
		s.Error = r.Error
	}
}

// pick leases the endpoint of the next attempt.
func (v *Visit) pick(now mono.Time) (miss balancer.Miss) {
	if v.HasStandby && v.Pool.balancer.FailsProbes(now) {
		return balancer.NoEndpoint
	}
	if v.isTied() {
		if v.next, miss = v.leaseOwn(now); miss == balancer.OK || miss == balancer.NoRoom {
			return miss
		}
	}
	if v.hasFallback {
		v.next, miss = v.Pool.balancer.LeaseWithFallback(v.hash, &v.tried, now)
	} else {
		v.next, miss = v.Pool.balancer.Lease(v.hash, &v.tried, now)
	}
	return miss
}

// RetryLimits are the rate limits that may count a request's retries.
type RetryLimits interface {
	// Charged reports whether any limit does.
	Charged() bool
	// Charge charges one retry, and may wait for that until due. Unless it refuses, call end once.
	Charge(due mono.Time, c interface{ Gone() bool }) (end func(sent bool), ok bool)
}

// RetryWithin decides whether to repeat the last attempt, waits out the backoff and any pause, and picks the next endpoint.
// It charges the retry to limits, which may be nil. method is the one that endpoints get. After true, the caller discards the
// response, if there is one, and calls Lease. After false the last result stands: even an error response is better than none.
func (v *Visit) RetryWithin(limits RetryLimits, method string) (again bool) {
	wait, ok := v.retryAfter(method)
	if !ok {
		return false
	}
	p, now, begun := v.Pool, v.HeadAt, v.Begun

	// If the last attempt has not reached an endpoint, its charge pays for this one.
	isCharged := limits != nil && v.Result.Sent && limits.Charged()
	isPaused := p.Paused().Refuses()
	if isPaused && !v.CanAwaitPause(p) {
		return false
	}
	waits := wait > 0 || isCharged || isPaused
	if waits { // a waiting request is no load on the endpoints, so others get its seat meanwhile
		v.LeaveSeat(now)
		v.Request.Enter(request.StageBackoff, now)
		defer v.Request.EnterNow(request.StageResponse)
		time.Sleep(wait)
		if !isCharged {
			limits = nil
		}
		end, ok := v.awaitTurn(limits)
		if !ok {
			return false
		}
		defer func() { end(again) }()
		v.Begun = mono.Now()
		refused := v.Begun >= v.latest() || v.TakeSeat().Refuses()
		v.Begun = begun
		if refused {
			return false
		}
		now = mono.Now()
	}
	if p.Paused().Refuses() || v.pickAgain(now) != balancer.OK {
		if waits { // the last attempt was sampled with the old seat
			v.seat.Leave(shaping.Ignore, 0, now)
			v.work.End(now)
		}
		return false
	}
	p.retries.Inc()
	return true
}

// awaitTurn waits until the pool is not paused, and until limits, which may be nil, admit a retry. Its results are those of Charge.
func (v *Visit) awaitTurn(limits RetryLimits) (end func(sent bool), ok bool) {
	for p := v.Pool; ; {
		if p.Paused().Refuses() {
			v.lease.Done(mono.Now()) // Otherwise the waiting retries could leave no room for themselves at the endpoint.
			if v.awaitPause(p, v.latest()).Refuses() {
				return nil, false
			}
		}
		if limits == nil {
			return func(bool) {}, true
		}
		if end, ok = limits.Charge(v.latest(), v.Client); !ok || !p.Paused().Refuses() {
			return end, ok
		}

		// Another 429 has begun a pause meanwhile. The retry gives up its turn, so that not all retries leave when the pause ends.
		end(false)
	}
}

// maxPushback is the longest pushback that a retry waits out. Longer waits are left to the client, which holds nothing meanwhile.
const maxPushback = time.Second

// retryAfter returns the backoff before another attempt, if attempts, time and budget allow one. A request that may have been acted
// on is repeated only if it is idempotent, or if the pool lists its gRPC status as safe.
func (v *Visit) retryAfter(method string) (wait time.Duration, ok bool) {
	p, r := v.Pool, &v.Result
	on := v.Overrides.conditions(p)
	safe := on.codes[r.Code]
	listed := on.faults[r.Fault] || r.Fault == NoFault && (safe || on.statuses[r.Status])
	if !listed || v.Degraded&load.Retries != 0 || !v.takeAttempt() {
		return 0, false
	}
	if r.Fault == NoFault && (v.tie.byCookie || v.tie.byHash) { // The endpoint is alive, and no other one has the client's session.
		return 0, false
	}
	if r.Sent && !safe && !Idempotent(method) || !v.Client.Replayable() {
		return 0, false
	}
	wait = v.Overrides.backoff(p, v.countedTries())
	if r.Code != grpc.NoCall {
		asked := pushback(v.response)
		if asked == grpc.Never || asked > maxPushback {
			return 0, false
		}
		wait = max(wait, asked)
	}
	return wait, v.HeadAt.Add(wait) < v.latest() && v.takeBudget()
}

// MayRetry reports whether the current attempt may be repeated if it ends with that gRPC status.
func (v *Visit) MayRetry(c grpc.Code) bool {
	return v.hasAttemptsLeft() && v.Overrides.conditions(v.Pool).codes[c]
}

// Idempotent reports whether a request with that method may be sent twice (RFC 9110, section 9.2.2).
func Idempotent(method string) bool {
	switch method {
	case "GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE":
		return true
	}
	return false
}

// TakeSlot takes one of the pool's tunnel slots until Leave, in place of any that the request holds.
func (v *Visit) TakeSlot() verdict.Verdict {
	v.leaveSlot()
	if !v.takeSlot(&v.Pool.tunnels) {
		return verdict.Verdict{Reason: verdict.QueueFull, Detail: "the pool has reached its tunnel limit (connections.tunnels)"}
	}
	return verdict.Verdict{}
}

// BecomeTunnel gives back the seat, because a tunnel or a slow download says nothing about how busy the endpoint is. A request
// without a tunnel slot counts as a slow reader. Those have as many slots of their own; if none is free, the request keeps its seat.
// A second call does nothing.
func (v *Visit) BecomeTunnel(now mono.Time) {
	if v.tradePermit(now) {
		v.work.End(now)
	}
}

// ReleasePermit is BecomeTunnel for a response that gives its permit back even if no slot is free.
func (v *Visit) ReleasePermit(now mono.Time) {
	v.BecomeTunnel(now)
	v.LeaveSeat(now)
}

// tradePermit gives back the permit if the request has a slot or gets a slow reader's, and reports whether it does.
func (v *Visit) tradePermit(now mono.Time) bool {
	if v.slot == nil && !v.takeSlot(&v.Pool.readers) {
		return false
	}
	v.lease.Tunnel()
	v.returnPermit(now)
	return true
}

// HasSlot reports whether the request holds the slot of a tunnel or a slow reader.
func (v *Visit) HasSlot() bool { return v.slot != nil }

func (v *Visit) takeSlot(count *atomic.Int64) bool {
	if count.Add(1) > v.Pool.maxTunnels.Load() {
		count.Add(-1)
		return false
	}
	v.slot = count
	return true
}

func (v *Visit) leaveSlot() {
	if v.slot != nil {
		v.slot.Add(-1)
		v.slot = nil
	}
}

// Release gives back the lease and the seat, once the endpoint has done its part.
func (v *Visit) Release(now mono.Time) {
	v.lease.Done(now)
	v.LeaveSeat(now)
}

// Restart is Release, and also forgets the pool and its attempts, so that Enter can follow.
func (v *Visit) Restart(now mono.Time) {
	v.Release(now)
	v.leaveSlot() // the next pool has slots of its own
	v.Pool, v.tried, v.Tries, v.HeadAt, v.Result = nil, balancer.Set{}, 0, 0, Result{}
	v.failovers = failovers{}
	v.generation = notGenerated
}

// Leave gives back all that the request still holds. The exported fields stay, for the log.
func (v *Visit) Leave(now mono.Time) {
	if v.Pool == nil {
		return
	}
	v.preemption.End() // a panic may have ended the attempt
	v.next.Done(now)
	v.Release(now)
	v.leaveSlot()
}

// Reset makes v ready for another request. It keeps Request, Client and Memory.
func (v *Visit) Reset() {
	r, c := v.Request, v.Client
	memory := v.Memory
	*v = Visit{}
	v.Memory = memory
	v.Request, v.Client = r, c
}
