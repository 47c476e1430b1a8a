package relay

import (
	"net/http"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/grpc"
)

// This file recognizes gRPC calls and their streams. Nothing in a call's headers says whether it is unary.

// clientStreamAfter is how long a call's request must stay open to count as a stream. A unary client ends its request at once.
const clientStreamAfter = 100 * time.Millisecond

// uploadWatch finds client streams, whose response may begin only when they end.
type uploadWatch struct {
	timer *time.Timer

	mu     sync.Mutex
	upload *upload // nil unless the relay's goroutine is waiting for a response head
}

// noteCall decides whether the attempt over r.conn is a gRPC call. A content type alone lifts no limit: both sides must use HTTP/2.
func (r *Relay) noteCall() {
	isHTTP2 := r.conn.HTTP2() && r.Client.HTTP2
	r.isCall = isHTTP2 && r.Request.Method() == http.MethodPost && r.Request.IsGRPC()
	r.Visit.SetCall(r.isCall)
	if r.isCall && r.Visit.LongPoll { // The route says that this is a watch, which may never get its response head.
		r.permit.HoldAt(r.Tunnels, r.Client.Listener.CurrentName(), r.Request, &r.conn.Conn)
		r.watchUnansweredCall(nil)
	}
}

// relaysCall reports whether the endpoint has answered a gRPC call as one, and its status is still to come.
func (r *Relay) relaysCall() bool { return r.isCall && r.Code == grpc.Awaited }

// idleTimeout returns how long the pool lets the response be silent. A response that is read on for its cost gets no extra time,
// because its client may have left.
func (r *Relay) idleTimeout() time.Duration {
	if r.relaysCall() && (!r.costsMore() || r.cancels()) {
		return r.Visit.CallIdleTimeout()
	}
	return r.Visit.IdleTimeout()
}

// watchUpload lends the visit's permit and lease to a timer, until unwatchUpload.
func (r *Relay) watchUpload() {
	w := &r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upload = r.upload
	if w.timer == nil {
		w.timer = time.AfterFunc(clientStreamAfter, r.lookAtUpload)
	} else {
		w.timer.Reset(clientStreamAfter)
	}
}

func (r *Relay) unwatchUpload() {
	w := &r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upload = nil
	w.timer.Stop()
}

// lookAtUpload runs on the timer.
func (r *Relay) lookAtUpload() {
	w := &r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.upload.end() != mono.Never {
		return
	}
	r.watchUnansweredCall(w.upload)
	if !r.Visit.Preemptible { // Another request may take a preemptible one's permit at any time.
		r.Visit.BecomeStream(mono.Now()) // under the lock on purpose: it keeps the relay's goroutine inside roundTrip
	}
}
