package client

import (
	"bytes"
	"net/http"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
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
	err := x.Respond(head, body, 0)
	if x.keepAlive && !x.body.Done() && x.body.Here() {
		x.body.Max = 0
		x.body.Next() //nolint:errcheck // it is in memory; taken now so that BytesRead counts it
	}
	return int64(len(body)), err
}

// Respond sends a whole response in one write. head.Length counts only if the response has no body, as for HEAD.
// now is 0 if the caller doesn't have the time at hand.
func (x *Exchange) Respond(head *http1.Head, body []byte, now mono.Time) error {
	if x.isHEAD || http1.NoBody(head.Status) {
		body = nil
	} else {
		head.Length = int64(len(body))
	}
	x.written = int64(len(body))
	if x.encoded(head, body) {
		body = nil
	} else {
		x.Begin(head)
	}
	x.left = 0
	x.lingerIfLong()
	if x.ch.polling.Load() {
		body = x.sendNow(body)
		if len(x.out)+len(body) == 0 {
			return nil
		}
	}
	x.out = append(x.out, body...)
	if now == 0 {
		now = mono.Now()
	}
	why := x.limitWrite(now)
	return timeoutAs(why, x.send(nil))
}

// maxUnlingered is about as much of a response as a new connection sends at once.
const maxUnlingered = 16 << 10

// lingerIfLong protects a response that may still be on its way when the connection is closed. If the client sent anything more,
// such as a pipelined request, the close would become a reset, and the rest of the response would be lost.
func (x *Exchange) lingerIfLong() {
	if x.written > maxUnlingered && !x.HTTP2 {
		x.linger = true
	}
}

// RespondWithTrailers sends a whole HTTP/2 or HTTP/3 response with trailers in one write.
func (x *Exchange) RespondWithTrailers(head *http1.Head, body []byte, trailers *http1.Head) error {
	why := x.limitWrite(mono.Now())
	head.Length = -1
	return timeoutAs(why, x.ch.stream.send(head, body, trailers, true))
}

// sendNow sends what the socket takes of x.out and body, and returns the rest of body. It needs no lock and no deadline, because
// Poll holds the socket open. The next write repeats an error.
func (x *Exchange) sendNow(body []byte) []byte {
	last := !x.keepAlive && !x.linger && x.body.Done()
	if last || len(body) <= http1.SmallBuffer { // a short copy costs less than a second vector
		x.out = append(x.out, body...)
		body = nil
	}
	var n int
	if last {
		n = socket.SendLast(x.ch.fd, x.out)
	} else {
		n, _ = socket.SendPair(x.ch.fd, x.out, body)
	}
	unsent, body := conn.Skip(x.out, body, n)
	x.out = x.out[:copy(x.out, unsent)]
	return body
}

// encoded has the connection's engine encode a whole response, and reports whether it did.
func (x *Exchange) encoded(head *http1.Head, body []byte) (ok bool) {
	if x.encode == nil || x.isHEAD || x.Head.Minor == 0 || http1.NoBody(head.Status) {
		return false
	}
	x.keepAlive = x.mayKeep()
	x.out, ok = x.encode(x.out[:0], x.advertise(head), body, x.keepAlive)
	return ok
}

// mayKeep reports whether another request may follow. An unread request body is dropped later, if it is short or chunked and the
// client is going to send it.
func (x *Exchange) mayKeep() bool {
	return x.keepAlive && !x.ch.closing.Load() && !x.ch.last.Load() && x.body.Left() <= dropBytes && !x.expect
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
	head = x.advertise(head)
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
	x.keepAlive = !untilClose && x.mayKeep()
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
	if len(piece) == 0 || x.left == 0 {
		return nil
	}
	if x.left > 0 && int64(len(piece)) > x.left {
		panic("BUG: a response body is longer than its declared length")
	}
	if len(x.out)+len(piece) >= http1.LargeBuffer/2 && !x.chunked && x.ch.Raw() != nil {
		x.took(piece)
		return x.flushWith(piece, nil) // without a copy
	}
	for len(piece) > 0 {
		part := piece[:min(len(piece), http1.LargeBuffer)]
		piece = piece[len(part):]
		if x.chunked {
			x.out = http1.AppendChunk(x.out, part)
		} else {
			x.out = append(x.out, part...)
		}
		x.took(part)
		if len(x.out) < http1.LargeBuffer {
			continue
		}
		if err := x.flush(nil); err != nil {
			return err
		}
	}
	return nil
}

func (x *Exchange) took(piece []byte) {
	x.written += int64(len(piece))
	if x.left > 0 {
		x.left -= int64(len(piece))
	}
}

// KeepsUp reports whether the client has taken the last piece of the response at once, over a connection that needs no copy of it.
func (x *Exchange) KeepsUp() bool { return !x.blocked && x.ch.Raw() != nil }

// Splice lets move send a part of a body of known length straight to the client's socket, and returns its results. Flush must come
// first, and KeepsUp must hold.
func (x *Exchange) Splice(move func(client *conn.Conn) (sent int, arrived bool)) (sent int, arrived bool) {
	if x.left <= 0 || len(x.out) > 0 {
		panic("BUG: a splice must be the next part of a body of known length")
	}
	sent, arrived = move(&x.ch.Conn)
	x.left -= int64(sent)
	x.written += int64(sent)
	x.creditReader(int64(sent))
	return sent, arrived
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
	x.lingerIfLong()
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
func (x *Exchange) send(trailers *http1.Head) error { return x.sendWith(nil, trailers) }

// sendWith is send with a piece that follows, which only HTTP/1 takes.
func (x *Exchange) sendWith(piece []byte, trailers *http1.Head) (err error) {
	switch {
	case !x.HTTP2:
		_, err = x.ch.WritePair(x.out, piece)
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
