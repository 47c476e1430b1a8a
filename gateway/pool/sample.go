package pool

import (
	"net/http"
	"time"

	"weir/gateway/grpc"
	"weir/internal/mono"
	"weir/shaping"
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
	r := &v.Result
	refused := r.Status == http.StatusServiceUnavailable || r.Code == grpc.Unavailable
	if refused && r.UploadEnd != mono.Never && !v.LongPoll {
		// The earlier attempts held the seat too, and were probably refused as quickly.
		v.seat.LeaveRefused(v.sample(), v.waited()*time.Duration(v.countedTries()), now)
		return
	}
	v.seat.LeaveAfter(now.Sub(v.Begun), v.sample(), v.waited(), now)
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
	case r.Fault == FaultTimeout || r.Fault == FaultReset || r.rests:
		return shaping.Drop
	case r.ClientLeft:
		return shaping.Abandoned
	case r.Fault != NoFault || r.Status == http.StatusServiceUnavailable || r.Code.Unserved():
		return shaping.Ignore
	}
	return shaping.Success
}
