package relay

import (
	"cmp"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"weir/gateway/pool/upstream"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
)

// upload is a request body that streams beside the wait for the response, since an endpoint may answer before it has read
// everything. It owns the client's reader and Relay.kept until done is closed.
type upload struct {
	done   chan struct{}
	stop   chan struct{} // closed to end a wait for a limit; nil if there can be none
	readAt atomic.Int64  // the mono.Time at which the client's last byte was read; 0 before that
	clock  atomic.Uint32 // which side has set the deadline for reading the response; 0: neither

	// Valid after done.
	wrong verdict.Verdict // what the client did wrong
	sent  bool            // to its end
	kept  bool            // all of it is in Relay.kept after all
}

const (
	clockOfUpload = 1 + iota
	clockOfResponse
)

// end returns the value of [pool.Result.UploadEnd]. u may be nil.
func (u *upload) end() mono.Time {
	if u == nil {
		return 0
	}
	return cmp.Or(mono.Time(u.readAt.Load()), mono.Never)
}

// await waits for the end of the upload for at most d, and reports whether it came.
func (u *upload) await(d time.Duration) bool {
	select {
	case <-u.done:
		return true
	default:
		if d == 0 {
			return false
		}
	}
	select {
	case <-u.done:
		return true
	case <-time.After(d):
		return false
	}
}

const (
	// maxResent is the longest streamed body that is sent again if an HTTP/2 endpoint has not processed its request.
	maxResent = 64 << 10
	// refusedCallWait is how long the client of such a gRPC call has to end its request. A stream may wait for a response first.
	refusedCallWait = time.Second
)

// keepLimit returns up to which length the upload keeps a copy of the body, or 0.
func (r *Relay) keepLimit(to *upstream.Conn) int {
	switch {
	case to.HTTP2() && r.Client.Left() <= maxResent:
		return maxResent
	case r.Client.Chunked():
		return SmallBody
	}
	return 0
}

// keep adds a piece to the copy of the body. If the copy is of no more use, it frees it and reports false.
func (r *Relay) keep(up *upload, piece []byte, limit int) bool {
	if len(r.kept)+len(piece) > limit || up.clock.Load() == clockOfResponse {
		r.kept = nil
		return false
	}
	if r.Client.Chunked() && len(r.kept)+len(piece) > SmallBody { // HoldUpload has counted a body of known length.
		r.hold(len(piece), budget.Forced)
		r.held.upload.Add(int64(len(piece)))
	}
	r.kept = slices.Grow(r.kept, len(piece)+int(max(0, r.Client.Left())))
	r.kept = append(r.kept, piece...)
	return true
}

// awaitRefusedBody waits for the rest of a body that the endpoint has not processed, so that it can be sent again.
// The upload ends by itself if the body is too long for that, or the client too slow.
func (r *Relay) awaitRefusedBody() {
	v := r.Visit
	wait := v.Stall()
	switch {
	case r.Request.Head.Length > maxResent:
		return
	case r.isCall:
		wait = refusedCallWait
	}
	if v.ByClient {
		wait = min(wait, v.Due.Sub(mono.Now()))
	}
	if !r.upload.await(wait) {
		return
	}
	// As after any upload, the endpoint's time begins at the end of the body.
	now := mono.Now()
	if v.Due != 0 && !v.ByClient {
		v.Due = v.Due.Add(now.Sub(v.Begun))
	}
	v.Begun = now
}

// runUpload copies the request body to the endpoint. It keeps a short body for a retry. For that it even reads on when an
// HTTP/2 stream takes no more, as the endpoint may have refused the stream unseen.
func (r *Relay) runUpload(up *upload, to *upstream.Conn, first []byte) {
	defer close(up.done)
	defer func() {
		if p := recover(); p != nil {
			r.Tunnels.OnPanic("upload", p)
			to.Abort()
		}
	}()
	if r.file != nil {
		r.sendFile(up, to)
		return
	}
	c, stall := r.Client, r.Visit.Stall()
	unwanted := func() bool { return c.ReadAborted() || c.Gone() }
	var failed, err error // of writing, and of reading
	limit := r.keepLimit(to)
	keeping := limit > 0
	for piece := first; err == nil; {
		for len(piece) > 0 && failed == nil {
			n := r.nextUpload(up, piece, unwanted)
			if n == 0 {
				failed = conn.ErrAborted
				break
			}
			to.WriteBy(r.uploadDue(stall))
			failed, piece = to.Write(piece[:n]), piece[n:]
		}
		if failed != nil && !(keeping && to.HTTP2()) {
			break
		}
		piece, err = c.Next()
		r.Bill.NoteUpload()
		keeping = keeping && r.keep(up, piece, limit)
		if c.Done() && (r.limits == nil || !r.limits.request.mayWait(piece)) {
			up.readAt.CompareAndSwap(0, int64(mono.Now()))
		}
	}
	if err != nil && err != io.EOF {
		up.wrong = c.Fault(err)
		to.Abort()
		return
	}
	if failed == nil {
		to.WriteBy(r.uploadDue(stall))
		failed = to.End(r.FilterTrailers(c.Trailers()))
	}
	c.ReleaseBody()
	up.sent, up.kept = failed == nil, keeping && c.Done()
	if c.Done() && !up.kept {
		r.releaseUpload()
	}
	r.startResponseClock(up, to)
}

// uploadDue returns the deadline of a write that begins now. It has none if the response may be paused, because the endpoint
// may stop reading then.
func (r *Relay) uploadDue(stall time.Duration) mono.Time {
	if r.limits != nil && r.limits.stream.Out.IsEnforced() {
		return 0
	}
	return mono.Now().Add(stall)
}

// nextUpload waits until the limits and the shaper allow a part of piece, and returns its length. It is 0 if the upload must stop.
func (r *Relay) nextUpload(up *upload, piece []byte, unwanted func() bool) int {
	if r.limits == nil {
		return r.Upload.Next(len(piece), nil, unwanted)
	}
	n := r.admitRequest(up, piece)
	if n > 0 {
		n = r.Upload.Next(n, nil, unwanted)
	}
	r.limits.request.sent += int64(n)
	return n
}

// startResponseClock ends an upload. The time for the response runs from now, unless the response has begun already.
func (r *Relay) startResponseClock(up *upload, to *upstream.Conn) {
	now, due := mono.Now(), mono.Time(0)
	if t := r.Visit.Extend(r.route.Conf.Timeout); t > 0 {
		due = now.Add(t)
	}
	if v := r.Visit; v.ByClient && (due == 0 || v.Due < due) {
		due = v.Due
	}
	due = r.Visit.HeadDue(now, due)
	if !up.sent {
		due = now.Add(lastWords)
	}
	if due != 0 && up.clock.CompareAndSwap(0, clockOfUpload) {
		to.HastenRead(due)
	}
}

// stopUpload ends the upload, if there is one, and returns what the client did wrong.
func (r *Relay) stopUpload() verdict.Verdict {
	up := r.upload
	if up == nil {
		return verdict.Verdict{}
	}
	if !up.await(0) {
		r.Client.AbortRead()
		if up.stop != nil {
			close(up.stop)
		}
		r.conn.Close() // It only ends a blocked write.
		<-up.done
		r.Client.ResumeRead()
		r.spoiled = true
		if up.wrong.Reason == verdict.ClientGone { // that was the abort
			up.wrong = verdict.Verdict{}
		}
	}
	r.upload = nil
	r.body, r.stored = r.kept, up.kept
	r.spoiled = r.spoiled || !up.sent
	if !r.Client.Done() {
		r.Client.CloseAfter()
	}
	return up.wrong
}
