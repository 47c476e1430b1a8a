package pool

import (
	"errors"
	"hash/maphash"
	"net/http"
	"os"
	"slices"
	"time"

	"weir/balancer"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry/pathgroup"
)

// pathSeed keys the hashes by which balancers tell paths apart.
var pathSeed = maphash.MakeSeed()

// describe tells the balancer what the attempt that begins asks for.
func (v *Visit) describe() {
	var path uint64
	switch r := v.Request; {
	case v.Overrides.isMissedAt(v.Pool):
		// The route's timeout may be too short for every endpoint. The balancer blames none for a path that keeps failing, so
		// the whole route counts as one path until an endpoint responds in time.
		path = maphash.String(pathSeed, v.Overrides.route.Name)
	case r.Head != nil:
		path = maphash.String(pathSeed, r.Path()) ^ maphash.String(pathSeed, r.Method())>>32 // The upper half is the path's alone.
		if v.Pool.behavior.BreakerGuardsLast {
			v.lease.SetPage(pathgroup.Pattern(r.Path()))
		}
	}
	v.lease.Begin(path, v.Begun)
}

// Uploads notes that the attempt's body is still to come from the client, so its wait says nothing about the endpoint.
func (v *Visit) Uploads() { v.lease.Unwatch() }

// Report records how the attempt ended. response must stay valid until Retry has returned. After a fault it is not used, and the
// lease ends here.
func (v *Visit) Report(r Result, response *http1.Head) {
	v.HeadAt = mono.Now()
	hasExpired := v.TimeoutField == http1.GRPCTimeout && v.HeadAt >= v.Due
	if v.isCall {
		hasExpired = v.callExpired(v.HeadAt)
	}
	if r.Fault == FaultReset && hasExpired {
		r.Fault = FaultTimeout // A gRPC endpoint resets the stream at the deadline that it was given.
	}
	v.adviseProtocol(&r)
	r.isFullBehind = r.Fault == NoFault && r.isRefusal() && saysPoolIsFull(response)
	v.Result = r
	v.response = response
	v.Sent = v.Sent || r.Sent
	if v.Request.Trace.Recording {
		s := v.Request.Stage()
		s.Status = r.Status
		s.Code = r.Code
		s.Fault = faults[r.Fault].name
		s.Error = r.Error
		v.Request.Enter(request.StageResponse, v.HeadAt)
	}
	took := v.latency()
	if r.Code != grpc.Awaited {
		v.reportOutcome(v.HeadAt)
	}
	if r.Status == http.StatusServiceUnavailable || r.Code == grpc.Unavailable {
		if d, ok := restAsked(response, r.Code); ok {
			v.Result.rests = v.lease.RestIfFailing(d, v.HeadAt)
		}
	}
	v.Result.obeyed = v.Pool.obey(r.Status, response, v.Begun, v.HeadAt)
	if r.Fault != FaultNoFiles {
		v.lease.Endpoint().Value.(*endpoint).metrics.Observe(r.Status, took)
	}
	if r.Fault != NoFault {
		v.noteRejection()
		v.lease.Done(v.HeadAt)
	} else if v.Pool.readsLoad {
		v.observeHead(response)
	}
}

// noteRejection records whether the failed attempt's endpoint has rejected the client certificate.
func (v *Visit) noteRejection() {
	if v.Result.Rejected {
		v.lease.Endpoint().Value.(*endpoint).rejectedAt.Store(int64(v.HeadAt))
		v.Pool.rejectedAt.Store(int64(v.HeadAt))
	}
}

// rejectionCountsFor is how long a rejected certificate explains a pool's other failures.
const rejectionCountsFor = 10 * time.Second

// WasRejected reports whether the request has probably failed because an endpoint rejects the pool's client certificate.
// A reset can overtake the TLS alert, and an open breaker makes no attempt, so a recent rejection in the pool counts too.
func (v *Visit) WasRejected(now mono.Time) bool {
	if v.Pool == nil {
		return false
	}
	at := mono.Time(v.Pool.rejectedAt.Load())
	return at != 0 && now.Sub(at) < rejectionCountsFor
}

// reportOutcome tells the balancer how the last attempt ended, and returns that.
func (v *Visit) reportOutcome(now mono.Time) balancer.Outcome {
	r, outcome := &v.Result, v.outcome()
	isServerError := r.Status >= http.StatusInternalServerError || (r.Code.Known() && r.Code.ServerError())
	if isServerError {
		v.lease.ServerError()
	}
	if r.isFullBehind || (r.isError() && !isServerError) {
		v.lease.Refused()
	}
	if listed := v.Pool.breakerStatuses; listed != nil && r.Fault == NoFault && r.Code == grpc.NoCall {
		v.lease.CountAsFailure(slices.ContainsFunc(listed, func(s config.StatusRange) bool { return s.From <= r.Status && r.Status <= s.To }))
	}
	took := v.latency()
	if outcome == balancer.Abandoned {
		took = now.Sub(max(v.Begun, r.UploadEnd))
	}
	v.lease.Report(outcome, took, now)
	switch {
	case v.routeTimedOut():
		v.Overrides.missedAt.Store(v.Pool, nil)
	case outcome == balancer.Success && v.Overrides.isMissedAt(v.Pool):
		v.Overrides.missedAt.Delete(v.Pool)
	}
	return outcome
}

// latency returns how long the last attempt waited for its response. For a gRPC call that excludes a client stream, which lasts as
// long as its client or a limit takes.
func (v *Visit) latency() time.Duration {
	if v.isCall && v.Result.UploadEnd != mono.Never {
		return v.waited()
	}
	return v.HeadAt.Sub(v.Begun)
}

// outcome is what the balancer learns from the last attempt. Statuses 502 to 504 and their gRPC equivalents are failures. A 500
// is often the request's own fault, so the balancer judges it by what the other endpoints do.
func (v *Visit) outcome() balancer.Outcome {
	r := &v.Result
	abandoned := v.clientTimedOut() || v.routeTimedOut() || r.Fault == FaultClient && r.ClientLeft
	switch {
	case v.LongPoll && (r.ClientLeft || r.Fault == FaultTimeout): // the endpoint may have had nothing to say yet
		return balancer.Ignore
	case abandoned && r.UploadEnd == mono.Never: // the endpoint was still waiting for the client
		return balancer.Ignore
	case abandoned:
		return balancer.Abandoned
	case r.Fault != NoFault:
		return faults[r.Fault].outcome
	case r.isFullBehind: // The endpoint itself is healthy, and its peers probably wait for the same pool.
		return balancer.Success
	case r.Status >= 502 && r.Status <= 504 || r.Code.Unhealthy():
		return balancer.Failure
	}
	return balancer.Success
}

// clientTimedOut reports whether the last attempt failed on the client's own, shorter deadline.
// A gRPC endpoint knows that deadline, and may report it.
func (v *Visit) clientTimedOut() bool {
	switch {
	case v.Result.Fault == FaultTimeout && v.callExpired(v.HeadAt):
		return true
	case !v.ByClient:
		return v.Result.Code == grpc.DeadlineExceeded && v.callExpired(mono.Now())
	case v.Result.Fault == NoFault:
		return v.Result.Code == grpc.DeadlineExceeded
	}
	return v.HeadAt >= v.Due && v.Result.Fault == FaultTimeout
}

// CallPiece notes that a piece of the response has arrived. A gRPC call counts as a success from then on: a stream that runs for
// hours must not keep the permit of a half-open breaker. CallPiece, CallEnd and CallCut do nothing unless a status is awaited.
func (v *Visit) CallPiece() {
	if v.Result.Code == grpc.Awaited {
		v.lease.Report(balancer.Success, v.latency(), v.HeadAt)
	}
}

// CallEnd judges a gRPC call by its trailers, which may be nil, and sets Result.Code. It takes the load report from the
// trailers of any response, and notes that the response is complete.
func (v *Visit) CallEnd(trailers *http1.Head) {
	if v.generation == generating {
		v.generation = generated
	}
	if trailers != nil && len(trailers.Fields) > 0 && v.Pool.readsLoad {
		v.observeReport(trailers, mono.Now())
	}
	if v.Result.Code != grpc.Awaited {
		return
	}
	v.Result.Code = grpcStatus(trailers)
	v.Request.NoteCallStatus(v.Result.Code)
	if now := mono.Now(); v.reportOutcome(now) == balancer.Failure {
		v.lease.Broke(now)
	}
}

// CallCut judges a gRPC call whose response broke off. A timeout does not count against the endpoint. The client's deadline
// counts as an abandoned wait, unless a piece has arrived.
func (v *Visit) CallCut(err error) {
	if v.Result.Code != grpc.Awaited {
		return
	}
	now := mono.Now()
	if (v.ByClient && now >= v.Due) || v.callExpired(now) {
		if v.Result.UploadEnd != mono.Never {
			v.lease.Report(balancer.Abandoned, v.waited()+now.Sub(v.HeadAt), now)
		}
		return
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	v.lease.Report(balancer.Fault, v.latency(), now)
	v.lease.Broke(now)
}
