package pool

import (
	"net/http"
	"time"

	"weir/gateway/grpc"
	"weir/internal/mono"
	"weir/shaping"
)

// waited returns how long the last attempt waited for the endpoint, without the time that the client took to upload its body.
// It reports false if the attempt ended during the upload.
func (v *Visit) waited() (time.Duration, bool) {
	if v.HeadAt == 0 || v.Result.UploadEnd == mono.Never {
		return 0, false
	}
	return v.HeadAt.Sub(max(v.Begun, v.Result.UploadEnd)), true
}

// LeaveSeat gives back the seat, if the request has one.
func (v *Visit) LeaveSeat(now mono.Time) {
	v.work.End(now)
	switch r := &v.Result; {
	case v.seat == shaping.Seat{}:
	case v.LongPoll:
		v.seat.Leave(shaping.Ignore, 0, now)
	case (r.Status == http.StatusServiceUnavailable || r.Code == grpc.Unavailable) && v.Client.Replayable(): // uploads are no samples
		// The earlier attempts held the seat too, and were probably refused as quickly.
		v.seat.LeaveRefused(v.sample(), v.HeadAt.Sub(v.Begun)*time.Duration(v.Tries), now)
	default:
		v.seat.Leave(v.sample(), v.HeadAt.Sub(v.Begun), now)
	}
}

// sample is what the last attempt says about the endpoints' load. A 503 counts only if it asks for a rest, as others may be about
// the request; the gate judges those by their pattern.
// Streamed uploads are ignored: their duration depends mostly on the client.
func (v *Visit) sample() shaping.Sample {
	switch r := &v.Result; {
	case v.HeadAt == 0 || !r.Sent || v.clientTimedOut() || !v.Client.Replayable():
		return shaping.Ignore
	case r.Fault == FaultTimeout || r.Fault == FaultReset || r.rests:
		return shaping.Drop
	case r.Fault != NoFault || r.Status == http.StatusServiceUnavailable || r.Code.Unserved():
		return shaping.Ignore
	}
	return shaping.Success
}
