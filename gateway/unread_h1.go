package gateway

import (
	"io"
	"time"

	"weir/internal/mono"
)

// What becomes of a request body that was answered before it was read. Many clients send all of it before they look at the
// response, and closing a socket with unread bytes resets it. So the gateway reads on and drops the bytes.
const (
	drainBytes  = 64 << 10        // a body up to this length is dropped and the connection kept
	lingerTime  = 2 * time.Minute // for all that is dropped
	lingerPause = 2 * time.Second // between two reads, on an HTTP/2 stream or if no well-formed body is expected
)

// planUnread decides, before the reply is written, what becomes of an unread body, and reports whether it is to be read
// and dropped after.
func (x *h1) planUnread(r *Reply) (drain bool) {
	if r.Close || x.conn.closing() {
		x.persist = false
	}
	if x.persist && !x.body.Done() {
		drain = x.body.Left() <= drainBytes && !x.expect // also a chunked one
		x.persist = drain
	}
	x.linger = x.linger || !x.persist
	return drain
}

// drainBody drops the rest of the body, and reports whether its end came within that time and the limit on bodies.
func (x *h1) drainBody(within time.Duration) bool {
	x.body.Max = x.bodyLimit()
	x.dropInput(x.uploadAllowance(), within, func() (int, error) {
		p, err := x.body.Next()
		if x.body.Done() {
			err = io.EOF
		}
		return len(p), err
	})
	x.bytesIn = x.body.Read()
	return x.body.Done()
}

// lingerAndClose ends the sending side, and drops what the client sends until it closes too.
func (x *h1) lingerAndClose() {
	c := x.conn
	c.resume()
	if s := c.stream; s != nil {
		// RFC 9113 allows a reset right behind the response, and gRPC clients expect it. But curl 7.88 then loses the response.
		if x.calls() || s.connects() || !s.own.Reopen() {
			return
		}
		s.reading.renew()
		c.rarmed.Store(0)
	} else if c.nc.Raw.CloseWrite() != nil {
		return
	}
	a, within := x.uploadAllowance(), lingerTime
	switch {
	case x.verdict.Reason == RequestTimeout:
		within = lingerPause
	case x.verdict.Reason == BadRequest, x.body.Done(), len(x.req.Buf) == 0, c.stream != nil:
		a = bodyLimits{minRate: usualRate, grace: lingerPause, timeout: lingerPause}.allow(0)
	}
	c.rd.Unpin()
	x.dropInput(a, within, func() (int, error) {
		c.rd.Discard(c.rd.Buffered())
		err := c.rd.Fill()
		return c.rd.Buffered(), err
	})
}

// dropInput calls read until that fails, the allowance is spent or the time is over. A gateway that stops waits only briefly.
func (x *h1) dropInput(a allowance, within time.Duration, read func() (int, error)) {
	c, now := x.conn, mono.Now()
	c.state.Store(c.number<<phaseBits | uint64(phaseHead)) // in which a drain shortens the wait
	defer c.state.Store(c.number<<phaseBits | uint64(phaseActive))
	defer c.readBy(0)
	for end := now.Add(within); now < end; {
		wait, _ := a.left()
		if c.readBy(min(end, now.Add(wait))); c.closing() {
			end = min(end, now.Add(lingerPause))
			c.readBy(end)
		}
		n, err := read()
		if err != nil {
			return
		}
		began := now
		now = mono.Now()
		a.spend(now.Sub(began), int64(n))
	}
}
