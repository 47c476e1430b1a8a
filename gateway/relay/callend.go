package relay

import (
	"sync"
	"sync/atomic"

	"weir/gateway/pool"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request/cost"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/grpcstream"
	"weir/internal/net/http1"
	"weir/limiter"
)

// This file ends a gRPC call with the gateway's own status, between two messages of its response.

// callEnd is how the gateway ends a call.
type callEnd struct {
	why     tunnel.Ending
	code    grpc.Code
	message string
}

// callStream is the state of a gRPC call whose request or response is streamed.
type callStream struct {
	watch        *tunnel.Call // nil until the call turns out to be a stream
	waitingSince atomic.Int64 // mono.Time at which the current wait for the endpoint began, or 0
	pauses       atomic.Int32 // number of directions that a limit holds back
	end          atomic.Pointer[callEnd]

	mu       sync.Mutex         // held while end is set, and while messages advances
	messages grpcstream.Scanner // position in the response that the client gets
}

// endCall ends a gRPC call with a status, after the response message that is being sent. It cancels the endpoint's stream, and
// doesn't count against the endpoint. Only the first call has an effect. It does not wait, so the upload may call it too.
func (r *Relay) endCall(why tunnel.Ending, code grpc.Code, message string) {
	c := &r.call
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.end.CompareAndSwap(nil, &callEnd{why, code, message}) && !c.messages.InMessage() {
		r.conn.Abort()
	}
}

// isEnding reports whether endCall was called. Any goroutine may call it.
func (c *callStream) isEnding() bool { return c.end.Load() != nil }

// hasEnded reports whether endCall was called, and the last message is complete.
func (c *callStream) hasEnded() bool { return c.isEnding() && !c.messages.InMessage() }

// take returns the part of a piece that the client is to get. That is all of it, unless the call is ending.
func (c *callStream) take(piece []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isEnding() {
		return piece[:c.messages.FinishMessage(piece)]
	}
	c.messages.Scan(piece)
	return piece
}

// sendCallEnd sends the status of a call that hasEnded.
func (r *Relay) sendCallEnd() {
	end := r.call.end.Load()
	var trailers http1.Head
	trailers.AddInt("Grpc-Status", int64(end.code.Number()))
	trailers.End(grpc.AppendMessage(trailers.Open("Grpc-Message"), end.message))
	r.noteCallEnd()
	r.Code = end.code
	r.spoiled = true
	r.Bill.Correct(r.BytesOut, false)
	r.finish(&trailers)
}

// noteCallEnd records why the call ends.
func (r *Relay) noteCallEnd() {
	end := r.call.end.Load()
	r.Ended = end.why
	r.Bill.Ending = cost.BrokenOff
	if end.code == grpc.ResourceExhausted { // Running into a limit must not make a call free.
		r.Bill.Ending = cost.ClientLeft
	}
}

// refuseEndedCall returns the result of an attempt that endCall has ended before its response began.
func (r *Relay) refuseEndedCall(result pool.Result) pool.Result {
	r.noteCallEnd()
	end := r.call.end.Load()
	v := verdict.Verdict{Reason: verdict.NoEndpoint, Detail: end.message}
	if end.code == grpc.ResourceExhausted {
		v.Reason = verdict.Limited
		v.Retry = limiter.Never // The endpoint has acted on some of its messages.
	}
	return pool.Result{Fault: pool.FaultClient, Client: v, Sent: true, UploadEnd: result.UploadEnd}
}

// watchCall lets shutdowns, reloads and drains end the call. upload may be nil; see watchedCall.
func (r *Relay) watchCall(upload *upload) {
	if c := &r.call; c.watch == nil {
		c.watch = r.Tunnels.StartCall(r.place(), watchedCall{r, upload}, &r.permit, r.Visit.HasCallDeadline())
	}
}

// watchUnansweredCall is watchCall before the response has begun.
func (r *Relay) watchUnansweredCall(upload *upload) {
	r.call.waitingSince.Store(int64(r.Visit.Begun))
	r.watchCall(upload)
}

// unwatchCall undoes watchCall, if that was called.
func (r *Relay) unwatchCall() {
	if c := &r.call; c.watch != nil {
		c.watch.End()
		c.watch = nil
	}
}

// beginCallResponse prepares for the streamed response of a gRPC call.
func (r *Relay) beginCallResponse() {
	r.Client.AllowSlowReading()
	r.call.waitingSince.Store(0)
	if lifetime := r.route.Conf.Stream.MaxLifetime; lifetime > 0 {
		r.watchCall(nil)
		r.call.watch.LimitLifetime(r.Visit.HeadAt.Add(lifetime))
	}
}

// awaitCallPiece is awaitPiece for a gRPC call.
func (r *Relay) awaitCallPiece() ([]byte, error) {
	c := &r.call
	if !r.Visit.HasCallDeadline() {
		r.watchCall(nil)
	}
	if c.watch != nil && !c.messages.InMessage() {
		c.waitingSince.Store(int64(mono.Now()))
		defer c.waitingSince.Store(0)
	}
	return r.awaitPiece()
}

// watchedCall implements [tunnel.CallRelay].
type watchedCall struct {
	relay  *Relay
	upload *upload // the open request that has shown the call to be a stream, or nil
}

func (w watchedCall) SilentSince() mono.Time {
	c := &w.relay.call
	since := mono.Time(c.waitingSince.Load())

	// Once its request is complete, a call waits for the response like a unary one, within the same timeouts.
	awaitsAnswer := w.upload != nil && w.upload.end() != mono.Never && w.upload.clock.Load() != clockOfResponse
	if since == 0 || awaitsAnswer || c.pauses.Load() > 0 {
		return mono.Never
	}
	return max(since, w.relay.conn.WroteAt())
}

func (w watchedCall) Stop(why tunnel.Ending) { w.relay.endCall(why, grpc.Unavailable, why.Reason()) }

func (w watchedCall) Abort() {
	w.relay.conn.Abort()
	w.relay.Client.Kill()
}

func (w watchedCall) MarkResumable() { w.relay.Client.MarkResumable() }
