package pool

import (
	"net/http"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/shaping"
	"weir/shaping/overload"
)

// LeaveSeat gives back the seat, if the request has one.
func (v *Visit) LeaveSeat(now mono.Time) {
	v.work.End(now)
	v.returnPermit(now)
}

func (v *Visit) returnPermit(now mono.Time) {
	if v.seat == (shaping.Seat{}) {
		return
	}
	if p := v.Pool; v.Queued > p.gateConf.MaxWait {
		p.gate.NoteLongWait(p.tenants.ClientID(v.Request), v.wasAbandoned(), now)
	}
	if !v.seat.Held() { // A stream gives its permit back before it ends.
		return
	}
	r, head := &v.Result, v.waited()
	o := shaping.Observation{Sample: v.sample(), RTT: head, Now: now, Held: now.Sub(v.Begun), Route: v.Route}
	switch {
	case r.isRefusal() && r.UploadEnd != mono.Never && !v.LongPoll:
		o.Refused = true
		o.RTT *= time.Duration(v.countedTries()) // The earlier attempts held the seat too, and were probably refused as quickly.
	case v.generation != notGenerated && v.HeadAt != 0:
		o.RTT += now.Sub(v.HeadAt) // Model servers send the head before they queue the request.
	}
	if o.Sample == shaping.Success && r.isError() {
		o.Route = overload.ErrorsOf(v.Route)
	}
	v.seat.LeaveWith(o, head)
	if o.Sample == shaping.Success && !v.BodyStalled {
		v.Pool.demand.noteBody(now.Sub(v.HeadAt))
	}
}

// wasAbandoned reports whether the client left, or the request's time ran out, before the response began.
// A timeout of the attempt alone has nothing to do with the queue.
func (v *Visit) wasAbandoned() bool {
	r := &v.Result
	ranOut := r.Fault == FaultTimeout && v.HeadAt >= v.Due
	return r.ClientLeft || ranOut || v.clientTimedOut()
}

// isRefusal reports whether the attempt ended as it would at a server that is full.
func (r *Result) isRefusal() bool {
	return r.Status == http.StatusServiceUnavailable || r.Code == grpc.Unavailable || r.Fault == FaultReset
}

func (r *Result) isError() bool {
	return r.Status >= http.StatusBadRequest || (r.Code.Known() && r.Code != grpc.OK)
}

// waited returns how long the last attempt waited for the endpoint, without the time that the client took to upload its body.
func (v *Visit) waited() time.Duration {
	return v.HeadAt.Sub(min(max(v.Begun, v.Result.UploadEnd), v.HeadAt))
}

// sample is what the last attempt says about the endpoints' load. A 503 counts only if its endpoint is rested for it, as others may
// be about the request; the gate judges those by their pattern. An attempt that ends during its upload says nothing, because its
// duration depends on the client.
func (v *Visit) sample() shaping.Sample {
	switch r := &v.Result; {
	case v.HeadAt == 0 || !r.Sent || r.UploadEnd == mono.Never:
		return shaping.Ignore
	case v.LongPoll || r.Fault == FaultPreempted:
		return shaping.Ignore
	case r.obeyed: // A refusal is faster than any real work.
		return shaping.Ignore
	case v.clientTimedOut():
		return shaping.Abandoned
	case r.Fault == FaultTimeout || r.Fault == FaultReset:
		return shaping.Drop
	case r.rests || r.Status == http.StatusGatewayTimeout:
		return shaping.Drop
	case r.ClientLeft:
		return shaping.Abandoned
	case r.Fault != NoFault || r.Status == http.StatusServiceUnavailable || r.Code.Unserved():
		return shaping.Ignore
	case v.generation == generating && v.HasSlot(): // A slow reader sets the pace.
		return shaping.Ignore
	case v.generation == generating: // A stream that was cut short must not look prompt.
		return shaping.Abandoned
	}
	return shaping.Success
}

// LearnsGroups reports whether the pool has an adaptive limit that takes a request's path group for Visit.Route.
func (p *Pool) LearnsGroups() bool {
	if p.tuning == nil {
		return false
	}
	shared := p.load.Shared()
	if shared == nil {
		return true
	}
	s := shared.Summary()
	return s == nil || s.ByGroup
}
