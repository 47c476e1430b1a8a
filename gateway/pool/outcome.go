package pool

import (
	"errors"
	"net/http"
	"os"

	"weir/balancer"
	"weir/gateway/grpc"
	"weir/gateway/request"
	"weir/internal/http1"
	"weir/internal/mono"
)

// Report records how the attempt ended. response must stay valid until Retry has returned. After a fault it is not used, and the
// lease ends here.
func (v *Visit) Report(r Result, response *http1.Head) {
	v.HeadAt = mono.Now()
	if r.Fault == FaultReset && v.TimeoutField == http1.GRPCTimeout && v.HeadAt >= v.Due {
		r.Fault = FaultTimeout // A gRPC endpoint resets the stream at the deadline that it was given.
	}
	v.Result = r
	v.response = response
	v.Sent = v.Sent || r.Sent
	if v.Request.Trace.Recording {
		s := v.Request.Stage()
		s.Status, s.Code, s.Fault, s.Error = r.Status, r.Code, faults[r.Fault].name, r.Error
		v.Request.Enter(request.StageResponse, v.HeadAt)
	}
	took := v.HeadAt.Sub(v.Begun)
	if r.Status >= http.StatusInternalServerError || r.Code.Known() && r.Code.ServerError() {
		v.lease.ServerError()
	}
	if r.Code != grpc.Awaited {
		v.lease.Report(v.outcome(), took, v.HeadAt)
	}
	if r.Status == http.StatusServiceUnavailable || r.Code == grpc.Unavailable { // a 429 speaks to the client, not to the gateway
		if d, ok := restAsked(response, r.Code); ok {
			v.lease.Rest(d, v.HeadAt)
			v.Result.rests = d > 0
		}
	}
	v.lease.Endpoint().Value.(*endpoint).metrics.Observe(r.Status, took)
	if r.Fault != NoFault {
		v.lease.Done(v.HeadAt)
	} else if v.Pool.readsLoad {
		v.observeHead(response)
	}
}

// outcome is what the balancer learns from the last attempt. Statuses 502 to 504 and their gRPC equivalents count against the
// endpoint. A 500 does not: it is usually the request's own fault.
func (v *Visit) outcome() balancer.Outcome {
	switch r := &v.Result; {
	case v.LongPoll && (r.ClientLeft || r.Fault == FaultTimeout): // the endpoint may have had nothing to say yet
		return balancer.Ignore
	case v.clientTimedOut():
		return balancer.Ignore
	case r.Fault != NoFault:
		return faults[r.Fault].outcome
	case r.Status >= 502 && r.Status <= 504 || r.Code.Unhealthy():
		return balancer.Failure
	}
	return balancer.Success
}

// clientTimedOut reports whether the last attempt failed on the client's own, shorter deadline, which says nothing about the
// endpoint. A gRPC endpoint knows that deadline, and may report it.
func (v *Visit) clientTimedOut() bool {
	switch {
	case !v.ByClient:
		return false
	case v.Result.Fault == NoFault:
		return v.Result.Code == grpc.DeadlineExceeded
	}
	return v.HeadAt >= v.Due && v.Result.Fault == FaultTimeout
}

// CallPiece notes that a piece of the response has arrived. A gRPC call counts as a success from then on: a stream that runs for
// hours must not keep the permit of a half-open breaker. CallPiece, CallEnd and CallCut do nothing unless a status is awaited.
func (v *Visit) CallPiece() {
	if v.Result.Code == grpc.Awaited {
		v.lease.Report(balancer.Success, v.HeadAt.Sub(v.Begun), v.HeadAt)
	}
}

// CallEnd judges a gRPC call by its trailers, which may be nil, and sets Result.Code. It takes the load report from the
// trailers of any response.
func (v *Visit) CallEnd(trailers *http1.Head) {
	if trailers != nil && len(trailers.Fields) > 0 && v.Pool.readsLoad {
		v.observeReport(trailers, mono.Now())
	}
	if v.Result.Code != grpc.Awaited {
		return
	}
	v.Result.Code = grpcStatus(trailers)
	v.Request.NoteCallStatus(v.Result.Code)
	outcome, now := v.outcome(), mono.Now()
	if v.lease.Report(outcome, v.HeadAt.Sub(v.Begun), now); outcome == balancer.Failure {
		v.lease.Broke(now)
	}
}

// CallCut judges a gRPC call whose response broke off. Neither a timeout nor the client's deadline counts against the endpoint.
func (v *Visit) CallCut(err error) {
	now := mono.Now()
	if v.Result.Code != grpc.Awaited || errors.Is(err, os.ErrDeadlineExceeded) || v.ByClient && now >= v.Due {
		return
	}
	v.lease.Report(balancer.Fault, v.HeadAt.Sub(v.Begun), now)
	v.lease.Broke(now)
}
