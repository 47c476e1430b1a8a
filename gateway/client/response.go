package client

import (
	"bytes"
	"net/http"
	"time"

	"weir/gateway/conn"
	"weir/gateway/verdict"
	"weir/internal/http1"
	"weir/internal/mono"
	"weir/internal/socket"
)

// CloseAfter makes this the last request of its HTTP/1 connection.
func (x *Exchange) CloseAfter() { x.keepAlive = false }

// Reply sends a response of the gateway's own, and returns how many body bytes it has for this client. reason is why the request
// is refused, or Pass. A client that is gone gets nothing. No upload may be running.
func (x *Exchange) Reply(head *http1.Head, body []byte, reason verdict.Reason) (int64, error) {
	if x.HTTP2 && reason == verdict.Pass && !x.body.Done() && x.body.Left() <= dropBytes {
		x.dropBody(lingerPause) // a malformed stream must be reset rather than answered
	}
	head.Length = int64(len(body))
	if http1.NoBody(head.Status) || x.isHEAD && x.Malformed {
		head.Length = -1
	}
	if http1.NoBody(head.Status) || x.isHEAD {
		body = nil
	}
	if reason == verdict.ClientGone {
		x.keepAlive = false
		return int64(len(body)), nil
	}
	x.blame, x.linger = reason, true
	err := x.Respond(head, body, mono.Now())
	if x.keepAlive && !x.body.Done() && x.body.Here() {
		x.body.Max = 0
		x.body.Next() //nolint:errcheck // it is in memory; taken now so that BytesRead counts it
	}
	return int64(len(body)), err
}

// Respond sends a whole response in one write. head.Length counts only if the response has no body, as for HEAD.
func (x *Exchange) Respond(head *http1.Head, body []byte, now mono.Time) error {
	if x.isHEAD || http1.NoBody(head.Status) {
		body = nil
	} else {
		head.Length = int64(len(body))
	}
	x.Begin(head)
	x.out, x.left = append(x.out, body...), 0
	if c := x.ch; c.polling.Load() { // Poll holds the socket open, and it usually takes everything: no lock, no deadline
		n, _ := socket.Send(c.fd, x.out) // the next write repeats an error
		if x.out = x.out[:copy(x.out, x.out[n:])]; len(x.out) == 0 {
			return nil
		}
	}
	why := x.limitWrite(now)
	return timeoutAs(why, x.send(nil))
}

// Begin starts a streamed response. head is built with BeginResponse, and its Length is -1 if unknown. Begin copies it and adds
// the fields for framing and the connection. Nothing is sent yet.
func (x *Exchange) Begin(head *http1.Head) {
	if head.Status == http.StatusNoContent {
		head.Length = -1
	}
	x.left = head.Length
	if x.isHEAD || http1.NoBody(head.Status) {
		x.left = 0
	}
	if x.HTTP2 {
		p := &x.pending
		p.Buf, p.Fields = append(p.Buf[:0], head.Buf...), append(p.Fields[:0], head.Fields...)
		p.Status, p.Length, x.out = head.Status, head.Length, x.out[:0]
		return
	}

	x.chunked = x.left < 0 && x.Head.Minor == 1
	untilClose := x.left < 0 && !x.chunked
	if untilClose && head.Status != http.StatusSwitchingProtocols {
		x.ch.unframed.Store(true)
	}
	// An unread request body is dropped later, if it is short or chunked and the client is going to send it.
	x.keepAlive = x.keepAlive && !untilClose && !x.ch.closing.Load() && x.body.Left() <= dropBytes && !x.expect
	head.Chunked = x.chunked
	b := head.AppendFraming(append(x.out[:0], head.Buf...))
	switch {
	case head.Status == http.StatusSwitchingProtocols:
		protocol, _ := x.Head.Get(http1.Upgrade)
		b = append(append(append(b, "Connection: Upgrade\r\nUpgrade: "...), protocol...), "\r\n"...)
	case !x.keepAlive:
		b = append(b, "Connection: close\r\n"...)
	case x.Head.Minor == 0:
		b = append(b, "Connection: keep-alive\r\n"...)
	}
	x.out = append(b, "\r\n"...)
}

// Write adds a piece of the response body, and flushes once a buffer's worth has gathered.
func (x *Exchange) Write(piece []byte) error {
	switch {
	case len(piece) == 0, x.left == 0:
		return nil
	case x.chunked:
		x.out = http1.AppendChunk(x.out, piece)
	default:
		x.out = append(x.out, piece...)
	}
	if x.left > 0 {
		if x.left -= int64(len(piece)); x.left < 0 {
			panic("BUG: a response body is longer than its head says")
		}
	}
	if len(x.out) < http1.LargeBuffer {
		return nil
	}
	return x.flush(nil)
}

// Flush sends what has gathered. A client that reads too slowly is cut, and the error is ErrSilent or ErrTooSlow.
func (x *Exchange) Flush() error {
	if len(x.out) == 0 && x.pending.Status == 0 {
		return nil
	}
	return x.flush(nil)
}

// End completes the response and flushes. trailers may be nil. They are sent only after a body of unknown length.
func (x *Exchange) End(trailers *http1.Head) error {
	switch {
	case x.chunked:
		x.out = http1.AppendLastChunk(x.out, trailers)
	case x.HTTP2 && x.left < 0:
		x.left = 0
		return x.flush(trailers)
	case x.left > 0:
		x.keepAlive = false
	case x.left < 0:
		defer x.ch.unframed.Store(false)
	}
	return x.Flush()
}

// Cut sends what has gathered of a response that can't be completed. The client sees that it is incomplete: if the framing
// wouldn't show that, the connection is reset.
func (x *Exchange) Cut() {
	if len(x.out) > 0 || x.pending.Status != 0 {
		x.limitWrite(mono.Now()) //nolint:errcheck // it is being cut anyway
		x.send(nil)              //nolint:errcheck // likewise
	}
	x.keepAlive, x.linger = false, false
	if x.left < 0 && !x.chunked && !x.HTTP2 {
		x.ch.kill(true)
	}
}

// Kill ends the connection or stream at once, even during a write. Any goroutine may call it, and it doesn't block.
func (x *Exchange) Kill() { x.ch.kill(false) }

// Switch accepts an upgrade. head is the 101, without Connection and Upgrade. It returns the client's end of the tunnel, valid
// until the exchange ends, and a copy of what the client has sent already.
func (x *Exchange) Switch(head *http1.Head) (*conn.Conn, []byte, error) {
	x.keepAlive = false
	x.Begin(head)
	x.left = -1
	why := x.limitWrite(mono.Now())
	if err := x.send(nil); err != nil {
		return nil, nil, timeoutAs(why, err)
	}
	x.out = nil // a tunnel may live for days
	x.ch.enter(phaseTunnel)
	x.ch.ReadBy(0)
	return &x.ch.Conn, bytes.Clone(x.ch.rd.Bytes()), nil
}

// ReleaseBuffer gives up the read buffer after Switch. Head points into it, so detach the request first.
func (x *Exchange) ReleaseBuffer() { x.ch.rd.Release() }

// send writes what has gathered. An HTTP/2 stream ends with it if nothing is left of the body.
func (x *Exchange) send(trailers *http1.Head) (err error) {
	switch {
	case !x.HTTP2:
		_, err = x.ch.Write(x.out)
	case x.pending.Status != 0:
		err = x.ch.stream.send(&x.pending, x.out, trailers, x.left == 0)
		x.pending.Status = 0
	default:
		err = x.ch.stream.send(nil, x.out, trailers, x.left == 0)
	}
	x.out = x.out[:0]
	if err != nil {
		x.keepAlive, x.linger = false, false
	}
	return err
}

const (
	slowReader  = 200 * time.Millisecond // a client that holds up its response for this long is a slow reader
	lookAtWrite = time.Second            // between two looks at a write that stays blocked
)

// flush is send for a streamed response. A timer looks at a write that blocks. It reports a slow reader, and cuts one whose
// allowance is spent.
//
// A write deadline can't do that. TLS can't resume after one, and the kernel wakes a writer only when a third of the send buffer
// is free, which takes a steady slow reader minutes.
func (x *Exchange) flush(trailers *http1.Head) error {
	w, now, n := &x.watch, mono.Now(), int64(max(1, len(x.out)))
	w.mu.Lock()
	if w.charged == 0 {
		w.allowance = x.slowest().forDownload(x.ch.Final)
	}
	w.lag = max(0, w.lag-now.Sub(w.charged))
	w.writing, w.looked, w.charged = true, false, now
	if w.timer == nil {
		w.timer = time.AfterFunc(slowReader, x.lookAtReader)
	} else {
		w.timer.Reset(slowReader)
	}
	w.mu.Unlock()

	x.ch.WriteBy(0)
	err := x.send(trailers)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.writing = false
	if err == nil && w.cut == nil {
		credited := min(w.early, n-1) // a write that ends also ends the silence
		w.early -= credited
		x.chargeReaderLocked(n - credited)
	}
	if w.cut != nil {
		x.keepAlive = false
		return w.cut
	}
	return err
}

// lookAtReader runs on the timer, and credits the client with what it took since the last look.
func (x *Exchange) lookAtReader() {
	w := &x.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.writing || w.cut != nil {
		return
	}
	var acked, framed, moved int64
	starved := false // of window: what the socket carries then belongs to other streams
	if x.Conn.Raw != nil {
		acked = conn.BytesAcked(x.Conn.Raw)
	}
	if x.HTTP2 {
		framed, starved = x.ch.stream.Progress()
	}
	if w.looked {
		if moved = framed - w.framed; !starved {
			moved = max(moved, acked-w.acked)
		}
	}
	w.looked, w.acked, w.framed = true, acked, framed
	w.early += moved
	if left := x.chargeReaderLocked(moved); left > 0 {
		w.timer.Reset(min(left, lookAtWrite))
	}
}

// chargeReaderLocked accounts for the wait until now, in which the client took n bytes, and returns how long it has left.
func (x *Exchange) chargeReaderLocked(n int64) time.Duration {
	w, now := &x.watch, mono.Now()
	waited := now.Sub(w.charged)
	w.charged = now
	w.spend(waited, n)
	if w.lag += waited; w.lag >= slowReader && x.OnSlowReader != nil {
		x.OnSlowReader(now) // under the lock on purpose: it keeps the owner inside flush
	}
	left, why := w.left()
	if left <= 0 {
		w.cut = why
		x.ch.kill(true)
	}
	return left
}
