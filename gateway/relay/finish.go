package relay

import (
	"cmp"
	"net/http"

	"weir/gateway/pool"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
)

// This file implements on_disconnect: finish. Some servers keep working on a request whose connection is closed. If the gateway
// freed the permit of such a request, it would send them more requests than its limit allows. And only a response can tell what
// some requests cost.

// stopWaiting is like failed, but for an attempt that was waiting for its response. It also notes whether the attempt is Unfinished.
func (r *Relay) stopWaiting(err error) (pool.Result, error) {
	v := r.Visit
	if !r.finishes() || r.Client.CutOff() {
		return r.failed(err)
	}
	// An endpoint would wait for the rest of an incomplete request. Closing the connection is the only way to tell it.
	working := r.uploaded() && (!isFinal(r.Response) || r.awaitsCost())

	result, err := r.failed(err)
	expired := result.Fault == pool.FaultTimeout && v.ByClient && mono.Now() >= v.Due
	abandoned := (result.ClientLeft || expired) && !result.Client.Refuses()
	r.unfinished = working && abandoned
	return result, err
}

// finishes reports whether the endpoint may finish a request whose client leaves. The route's word comes before the pool's.
func (r *Relay) finishes() bool { return r.awaitsCost() || r.Visit.Finishes() && !r.cancels() }

// uploaded reports whether the endpoint has been sent the whole request. It waits briefly for an upload that is nearly done.
func (r *Relay) uploaded() bool {
	up := r.upload
	if up == nil {
		return true
	}
	ended := up.await(0) || up.readAt.Load() != 0 && up.await(lastPiece)
	return ended && up.sent
}

// isFinal reports whether h is the last head of a response. h may be nil.
func isFinal(h *http1.Head) bool {
	return h != nil && (h.Status >= http.StatusOK || h.Status == http.StatusSwitchingProtocols)
}

// Unfinished reports whether the last attempt has ended only for the client, which has left or whose deadline has passed. The
// endpoint is still working on it. The caller answers the client, and then calls Finish.
func (r *Relay) Unfinished() bool { return r.unfinished }

// Finish waits until the endpoint begins its response to an unfinished attempt or times out, and reports that to the visit.
// It reads the response only if that has the cost. A server notices the closed connection when it writes, and a stream might never end.
func (r *Relay) Finish() {
	v, u := r.Visit, r.conn
	u.ResumeHead(r.finishDue())
	r.Client.Outlast(&u.Conn)
	since := mono.Now()
	h, err := r.awaitFinal()
	r.Bill.ServerTime += mono.Now().Sub(since)

	result := pool.Result{Sent: true}
	if err != nil {
		result, _ = r.failed(err)
	} else {
		result.Status = h.Status
		if u.HTTP2() {
			result.Code = pool.HeadCode(h, u.Body.Left() != 0)
		}
	}
	if result.Fault == pool.FaultTimeout { // this deadline was not the client's, so it counts against the endpoint
		v.ByClient = false
	}
	result.ClientLeft = true
	result.UploadEnd = v.Result.UploadEnd
	result.Error = cmp.Or(result.Error, v.Result.Error)
	v.Report(result, h)
	if r.awaitsCost() {
		r.settleAlone(h, result)
	}
	r.Client.Outlasted()
	r.release(err == nil && !r.Client.CutOff())
	v.Release(mono.Now())
}

// finishDue returns when the timeouts of the route and the pool end an unfinished attempt. No client can end it any more, so it
// has a deadline even if they set none.
func (r *Relay) finishDue() mono.Time {
	v := r.Visit
	sent := max(v.Begun, v.Result.UploadEnd)
	var due mono.Time
	if timeout := v.Extend(r.route.Conf.Timeout); timeout > 0 {
		due = sent.Add(timeout)
	}
	return cmp.Or(v.HeadDue(sent, due), mono.Now().Add(pool.LongStall))
}

// awaitFinal skips interim responses, and returns the final head.
func (r *Relay) awaitFinal() (*http1.Head, error) {
	if isFinal(r.Response) { // It arrived just as the client left.
		return r.Response, nil
	}
	if r.Client.CutOff() { // the drain may have ended before Outlast, and then it has aborted nothing
		return nil, conn.ErrAborted
	}
	for range maxInterim {
		if h, err := r.conn.ReadHead(); err != nil || isFinal(h) {
			return h, err
		}
	}
	return nil, errInterims
}
