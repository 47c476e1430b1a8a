package pool

import (
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/grpcstream"
	"weir/internal/net/http1"
)

// This file adapts a visit's timeouts to gRPC calls, which carry their own deadline and may last for hours.

// callDeadline is the part of a Deadline that only a gRPC call over HTTP/2 uses.
type callDeadline struct {
	isCall    bool
	clientDue mono.Time     // deadline that the client gave, or 0
	routeDue  mono.Time     // value of Due before it was extended
	extension time.Duration // wait for the response head that replaces shorter defaults, or 0
}

// deadlineSlack is how early an endpoint may end a call, because the deadline that it gets is rounded down.
const deadlineSlack = 10 * time.Millisecond

// SetCall says whether the attempt that begins is a gRPC call over HTTP/2. The endpoint then gets the client's own deadline.
// That deadline also extends the wait for the response head, unless the file sets a timeout for it.
func (v *Visit) SetCall(isCall bool) {
	if isCall != v.isCall {
		v.setCallAt(v.Pool, isCall)
	}
}

func (v *Visit) setCallAt(p *Pool, isCall bool) {
	if v.extension > 0 { // With protocol auto, a retry may reach an HTTP/1 endpoint.
		v.Due = v.routeDue
		v.ByClient = false
		v.extension = 0
	}
	v.isCall = isCall
	wantsLonger := v.HasCallDeadline() && v.clientDue > v.latest()
	if !wantsLonger || !p.behavior.CallsExtendTimeout || v.Overrides.boundsHead() {
		return
	}
	v.routeDue = v.Due
	v.Due = max(v.Due, min(v.clientDue, v.Begun.Add(grpcstream.MaxWait)))
	v.ByClient = v.Due == v.clientDue
	v.extension = v.Due.Sub(v.Begun)
}

// HasCallDeadline reports whether the endpoint gets clientDue as the deadline of a gRPC call.
func (d *Deadline) HasCallDeadline() bool { return d.isCall && d.TimeoutField == http1.GRPCTimeout }

// callExpired reports whether the deadline of a gRPC call has passed. A stream may reach it long after Due.
func (d *Deadline) callExpired(now mono.Time) bool {
	return d.HasCallDeadline() && now.Add(deadlineSlack) >= d.clientDue
}

// OpenCallDue returns when a gRPC call ends if its client is still sending, and no response has begun. 0 is never.
func (v *Visit) OpenCallDue() mono.Time { return v.Pool.headDueWithin(0, v.Begun, v.clientDue) }

// Extend returns a timeout for the response head as a gRPC client's deadline has extended it. 0 is no limit.
func (v *Visit) Extend(timeout time.Duration) time.Duration {
	if timeout == 0 {
		return 0
	}
	return max(timeout, v.extension)
}

// CallIdleTimeout is IdleTimeout for a gRPC call. Its default is longer, because HTTP/2 pings detect a dead endpoint.
func (v *Visit) CallIdleTimeout() time.Duration {
	if v.Pool.behavior.CallsMayIdle {
		return max(v.IdleTimeout(), grpcstream.MaxWait)
	}
	return v.IdleTimeout()
}
