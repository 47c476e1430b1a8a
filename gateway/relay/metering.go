package relay

import (
	"net/http"
	"time"

	"weir/gateway/pool"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request/cost"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// This file finds the cost of a request whose client doesn't get the whole response.

// How long the rest of a response may take that is read only for its cost.
const (
	readOnRefused = 5 * time.Second  // the client waits for its refusal meanwhile
	readOnAlone   = 10 * time.Minute // the client has left; a model may take minutes to finish
)

// awaitsCost reports whether the response is to be read for its cost, even if the client leaves before it begins.
func (r *Relay) awaitsCost() bool {
	return r.Bill.WantsAnswer && r.Bill.WantsResponse() && !r.cancels() && !r.Request.Upgrade
}

// cancels reports whether the route would rather stop the endpoint than learn the cost.
func (r *Relay) cancels() bool { return r.route.Conf.OnDisconnect == "cancel" }

// SettlesLater reports whether Finish will correct the costs.
func (r *Relay) SettlesLater() bool { return r.unfinished && r.awaitsCost() }

// settleAlone corrects the costs by a response that no client waits for. h is nil if none has come.
func (r *Relay) settleAlone(h *http1.Head, result pool.Result) {
	if h != nil {
		r.Response = h
		r.Bill.Begin(h.Status, h)
		r.Bill.Correct(0, r.readOn(readOnAlone))
		return
	}
	status := http.StatusBadGateway
	if result.Fault == pool.FaultTimeout {
		status = http.StatusGatewayTimeout
	}
	r.Bill.Ending = cost.BrokenOff
	r.Bill.Failed(status, &noTrailers, 0)
}

// endingBy returns who has ended a response for that reason.
func (r *Relay) endingBy(reason verdict.Reason) cost.Ending {
	switch reason {
	case verdict.ClientGone, verdict.RequestTimeout, verdict.BadRequest, verdict.TooLarge:
		if r.Client.CutOff() {
			return cost.BrokenOff
		}
		return cost.ClientLeft
	case verdict.Forbidden:
		return cost.AccessEnded
	}
	return cost.BrokenOff
}

// BillOwnReply corrects the costs of a request that gets the gateway's own reply, with the head h and a body of that size.
func (r *Relay) BillOwnReply(h *http1.Head, size int64) {
	v := r.Visit
	failed := r.Reason == verdict.UpstreamError || r.Reason == verdict.UpstreamTimeout
	if r.SettlesLater() || r.Reason == verdict.Preempted || !failed && !v.Sent {
		return
	}
	r.Bill.Ending = r.endingBy(r.Reason)
	if r.Reason == verdict.UpstreamTimeout && v.ByClient && mono.Now() >= v.Due {
		r.Bill.Ending = cost.ClientLeft
	}
	switch {
	case failed: // It counts as 502 or 504, also if gRPC or a fallback sends another status.
		r.Bill.Failed(verdict.Verdict{Reason: r.Reason}.HTTPStatus(), h, size)
	case r.Client.CutOff():
		r.Bill.Failed(http.StatusServiceUnavailable, h, size)
	default:
		r.Bill.Unanswered(h.Status, size)
	}
}

// costsMore reports whether the rest of the response may hold its cost, in JSON or in trailers.
func (r *Relay) costsMore() bool {
	return r.Bill.Keeping() || r.Bill.WantsTrailers() && r.conn.Body.Chunked()
}

// timeAlone returns how long a response is read for its cost after the client has left.
func (r *Relay) timeAlone() time.Duration {
	if r.cancels() {
		return 0
	}
	return readOnAlone
}

// meterRest is readOn while the client may still be there.
func (r *Relay) meterRest(limit time.Duration) bool {
	r.Client.Meter(&r.conn.Conn)
	defer r.Client.Outlasted()
	return r.readOn(limit)
}

// readOn reads the rest of a response for at most limit if that holds its cost, or leaving early would be a way to pay less. It
// reports whether the end came.
func (r *Relay) readOn(limit time.Duration) bool {
	for end := mono.Now().Add(limit); r.costsMore() && !r.conn.Body.Done() && mono.Now() < end; {
		r.setReadDeadline(end)
		piece, err := r.nextPiece()
		if err != nil {
			// The response is also aborted if the client cuts its upload short, or loses its access.
			if mono.Now() < end && r.uploaded() && r.permit.Lost() == tunnel.NotEnded {
				r.Bill.Ending = cost.BrokenOff
			}
			break
		}
		r.Bill.Keep(piece)
	}
	if r.conn.Body.Done() {
		r.Bill.Trailers(&r.conn.Body.Trailers)
	}
	return r.conn.Body.Done()
}
