// Package upstream sends a request to an endpoint and reads the response, over HTTP/1 or HTTP/2.
//
// An [Endpoint] keeps the connections to one server. Its Get returns a [Conn] for one exchange: a connection or a stream, with the
// same methods for both. A connection is reused only if its last exchange ended cleanly. An exchange over an existing connection
// allocates nothing. Choosing endpoints, retrying and setting deadlines are up to the caller.
package upstream

import (
	"net/http"
	"sync"
	"time"

	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/base/prefetch"
	"weir/internal/net/conn"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
)

// Limits bounds the heads and trailers of responses.
var Limits = http1.Limits{Bytes: 64 << 10, Fields: 256}

// Errors of ReadHead which guarantee that the endpoint has not processed the request.
var (
	ErrNotActedOn = h2.ErrNotActedOn // it refused the stream, or is going away
	ErrTooLong    = h2.ErrTooLong    // the head exceeds its advertised limit
	ErrNoConnect  = h2.ErrNoConnect  // it has no tunnels over HTTP/2; try [Endpoint.GetForTunnel]
)

// Conn carries one exchange: Send, then Write and End if the body streams, ReadHead, Body, and Release.
// One goroutine may write while another reads. Close ends a blocked write, and does not replace Release.
type Conn struct {
	conn.Conn            // deadlines and Abort; after a 101, the tunnel's bytes
	Body      http1.Body // of the final response

	// BeforeRead is optional, and lasts until Release. On a cleartext HTTP/1 connection, ReadHead calls it before it tries the socket.
	BeforeRead func()

	rd     http1.Reader
	stream *stream // nil on HTTP/1

	chunked    bool // the request body
	toHead     bool // the request is a HEAD
	persistent bool // the response allows reuse
	signedIn   bool // see SignsIn

	Dialed bool // the request had to wait for this connection to be made

	// HTTP/1 only.
	home     *idleConns
	head     http1.Head
	peeker   *conn.Peeker
	idler    *conn.IdleReader // nil with TLS
	unsent   []byte           // the request, if ReadHead is to send it
	eager    bool             // Send must not leave the request to ReadHead; see AllowResume
	identity string           // of the Dial that made it
	since    mono.Time        // when it last entered or left the idle list; 0 if it is new
	emptyAt  mono.Time        // when lookAhead last found nothing to read
	maxIdle  time.Duration    // see announcedIdle; 0 if the server has announced nothing
}

// HTTP2 reports whether c is an HTTP/2 stream.
func (c *Conn) HTTP2() bool { return c.stream != nil }

// WroteAt returns when the last Write or End on an HTTP/2 stream returned. It is 0 before the first, and mono.Never during one.
// Any goroutine may call it.
func (c *Conn) WroteAt() mono.Time { return mono.Time(c.stream.wroteAt.Load()) }

// CountBuffer makes an HTTP/2 stream count the unread response body with hold, until Release.
func (c *Conn) CountBuffer(hold budget.Hold) {
	if c.stream != nil {
		c.stream.call.Count(hold, false)
	}
}

// AllowResume keeps the exchange intact if ReadHead times out or is aborted, so that ResumeHead can follow. Call it before Send.
func (c *Conn) AllowResume() {
	if c.stream != nil {
		c.stream.resumable.Store(true)
	} else {
		c.eager = true // or an interrupted ReadHead might not have sent the request
	}
}

// ResumeHead lets ReadHead wait again, until due, after it has timed out or was aborted. It needs AllowResume.
func (c *Conn) ResumeHead(due mono.Time) {
	c.ReadBy(due)
	c.Resume()
	if c.stream != nil {
		c.stream.RenewRead()
		c.stream.call.Resume()
	}
}

// Send sends a built head, whose Length or Chunked gives the framing. If whole, body and trailers (or nil) are the rest of the
// request, and ReadHead must follow at once. Otherwise body is its first piece, or empty.
//
// Send uses the spare capacity of head.Buf, so leave head alone until ReadHead returns. It can be sent again afterwards.
// Leave a whole body over 64 KiB unchanged until Release. Most failures show only in ReadHead.
func (c *Conn) Send(head *http1.Head, body []byte, trailers *http1.Head, whole bool) error {
	c.begin(head)
	if c.stream != nil {
		c.stream.send(head, body, trailers, whole)
		return nil
	}
	b := append(head.AppendFraming(head.Buf), '\r', '\n')
	if c.eager && !c.chunked && len(body) > http1.LargeBuffer { // A long body isn't worth copying behind its head.
		head.Buf = b[:len(head.Buf)]
		_, err := c.WritePair(b, body)
		return err
	}
	if !c.chunked {
		b = append(b, body...)
	} else if b = http1.AppendChunk(b, body); whole {
		b = http1.AppendLastChunk(b, trailers)
	}
	head.Buf = b[:len(head.Buf)]
	readSends := c.idler != nil && c.since != 0 // on a new connection the server may have spoken first
	if whole && readSends && !c.eager {
		c.unsent = b
		return nil
	}
	_, err := c.Conn.Write(b)
	return err
}

func (c *Conn) begin(head *http1.Head) {
	c.Reads = 0
	c.persistent = false
	c.chunked = head.Chunked
	c.toHead = string(head.Method()) == http.MethodHead
	c.signedIn = SignsIn(head)
}

// chunkBuffers hold a piece of a request body with its chunk framing.
var chunkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Write sends the next piece of the request body.
func (c *Conn) Write(piece []byte) error {
	switch {
	case len(piece) == 0:
		return nil
	case c.stream != nil:
		return c.stream.write(piece, nil, false)
	case c.chunked:
		b := chunkBuffers.Get().(*[]byte)
		defer chunkBuffers.Put(b)
		*b = http1.AppendChunk((*b)[:0], piece)
		piece = *b
	}
	_, err := c.Conn.Write(piece)
	return err
}

// End ends a streamed request body. trailers may be nil. A body of known length needs no end, and has no trailers.
func (c *Conn) End(trailers *http1.Head) error {
	switch {
	case !c.chunked:
		return nil
	case c.stream != nil:
		return c.stream.write(nil, trailers, true)
	}
	b := http1.AcquireBuffer(http1.SmallBuffer)
	defer http1.ReleaseBuffer(b)
	_, err := c.Conn.Write(http1.AppendLastChunk(b[:0], trailers))
	return err
}

// ReadHead waits for the next response head, interim or final. An accepted tunnel shows as 101 in either protocol.
// A malformed head is an [http1.Fault]. The head belongs to c: don't touch it, or Body, after the next ReadHead or Release.
func (c *Conn) ReadHead() (h *http1.Head, err error) {
	here := false
	if c.stream != nil {
		h, here, err = c.stream.readHead(c.toHead)
	} else {
		h, err = &c.head, c.readHTTP1()
	}
	if err != nil {
		return nil, err
	}
	c.Body.Response(h, &c.rd, Limits, c.toHead)
	c.persistent = h.Status >= 200 && !h.Close && (h.Minor == 1 || h.KeepAlive) && !c.Body.UntilClose()
	c.noteKeepAlive(h)
	if c.stream != nil {
		c.Body.FromStream(&c.stream.call)
		if here && !c.Body.Done() { // lets a small response go out in one write
			n, _ := c.stream.call.Read(c.rd.Room()) // the next read repeats an error
			c.rd.Grew(n)
		}
	}
	return h, nil
}

func (c *Conn) readHTTP1() (err error) {
	c.rd.Unpin()
	n := 0
	switch { // wait for the first bytes without holding a buffer
	case c.unsent != nil:
		n, err = c.idler.SendAndRead(c.unsent, c.since)
		c.unsent = nil
	case c.idler != nil && c.rd.Buffered() == 0:
		n, err = c.idler.Read()
	}
	if err != nil {
		return err
	}
	c.rd.Grew(n)
	return c.rd.ReadResponse(&c.head, Limits)
}

// responseSource is what an HTTP/1 connection reads from, after a response's first bytes.
type responseSource struct{ conn *Conn }

// Read reads a body of unknown length as a tunnel does, which is cheaper for the many small pieces of an event stream.
func (s responseSource) Read(p []byte) (int, error) {
	c := s.conn
	if c.idler != nil && c.Body.Left() < 0 {
		return c.idler.ReadInto(p)
	}
	return c.Conn.Read(p)
}

// roomForHead returns the buffer for a response's first bytes. The wait for them has usually pushed the request's memory out of
// the processor's cache, and the system call that follows hides the time to load it again.
func (c *Conn) roomForHead() []byte {
	prefetch.Value(c)
	if c.BeforeRead != nil {
		c.BeforeRead()
	}
	prefetch.Slice(c.head.Fields)
	return c.rd.Room()
}

// CanSendNow reports whether SendNow may be called.
func (c *Conn) CanSendNow() bool { return c.idler != nil }

// SendNow is Send for a long body of known length. It sends as much of that as the socket takes without waiting, and returns the
// rest for Write. An endpoint may answer before it has read everything, so the caller must not wait for that either.
func (c *Conn) SendNow(head *http1.Head, body []byte) (rest []byte, err error) {
	c.begin(head)
	b := append(head.AppendFraming(head.Buf), '\r', '\n')
	head.Buf = b[:len(head.Buf)]
	b, rest = conn.Skip(b, body, c.WriteNow(b, body))
	if len(b) > 0 {
		_, err = c.Conn.Write(b)
	}
	return rest, err
}

// ReadAhead reads what has arrived of a body of known length, if that is probably something, and reports whether it was. Call it
// when Body has nothing more here. It never waits. With fast, it takes more memory to save system calls.
func (c *Conn) ReadAhead(fast bool) bool {
	left := c.Body.Left()
	if c.idler == nil || left <= 0 || !c.rd.Filled() {
		return false
	}
	if !fast {
		left = min(left, http1.LargeBuffer)
	}
	c.rd.Resize(int(min(left, http1.HugeBuffer)))
	n := c.ReadNow(c.rd.Room())
	c.rd.Grew(n)
	return n > 0
}

// SpliceTo is ReadAhead for a long body that nothing needs to see. It passes what has arrived straight on to a client, except the
// end of the body. What the client doesn't take at once is left in Body. It reports whether anything had arrived.
func (c *Conn) SpliceTo(client *conn.Conn) (sent int, arrived bool) {
	n := min(c.Body.Left()-1, http1.HugeBuffer)
	sent, spilled := c.SpliceNow(client, int(n), func() []byte {
		c.rd.Resize(http1.HugeBuffer)
		return c.rd.Room()
	})
	c.Body.Bypass(sent)
	c.rd.Grew(spilled)
	return sent, sent+spilled > 0
}

// CanSplice reports whether SpliceTo may be called, and is worth its two system calls.
func (c *Conn) CanSplice() bool { return c.idler != nil && c.Body.Left() > 2*http1.LargeBuffer }

// LendBuffer keeps the last piece of Body valid beyond Release, which must come next. Pass the result to [http1.ReleaseBuffer].
func (c *Conn) LendBuffer() []byte { return c.rd.Lend() }

// SkipBody makes Body empty, for a HEAD request that was sent with another method. The connection is then not reused.
func (c *Conn) SkipBody() {
	c.Body.Response(&c.head, &c.rd, Limits, true)
	c.persistent = c.persistent && c.toHead
}

// Stale reports, after a failure, whether c was reused and failed before any response. It was then probably closed while idle.
func (c *Conn) Stale() bool { return c.since != 0 && c.Reads <= 1 }

// WasReset reports whether the endpoint has aborted an HTTP/1 connection. Any goroutine may call it before Release.
func (c *Conn) WasReset() bool { return c.peeker != nil && c.peeker.WasReset() }

// Buffered returns the bytes that arrived after a 101. They are valid until Shrink.
func (c *Conn) Buffered() []byte { return c.rd.Bytes() }

// Shrink frees the read buffer of a connection that has become a tunnel. The response head becomes invalid.
func (c *Conn) Shrink() {
	c.rd.Release()
	c.head.Reset()
}

// Release ends the exchange. Pass reuse if the whole request was sent, Close was not called, and no other goroutine still uses c.
// The connection is then kept if the response allows it and has arrived completely, read or not, with nothing after it.
func (c *Conn) Release(reuse bool) { c.ReleaseAt(reuse, mono.Now()) }

// ReleaseAt is Release for a caller that has just read the clock.
func (c *Conn) ReleaseAt(reuse bool, now mono.Time) {
	reuse = reuse && c.persistent && !c.Aborted() && c.Body.Here() && int64(c.rd.Buffered()) == c.Body.Left()
	c.rd.Release()
	if !reuse || c.signedIn {
		c.Close() //nolint:errcheck // nothing to do about it
		return
	}
	c.head.Buf, c.Body.Trailers.Buf, c.persistent = nil, nil, false
	c.BeforeRead = nil
	c.eager = false
	if c.stream != nil {
		c.Close() //nolint:errcheck // a stream's never fails
		streamConns.Put(c)
		return
	}
	c.ReadBy(0)
	c.WriteBy(0)
	c.since = now
	c.home.put(c)
}

var streamConns = sync.Pool{New: func() any {
	s := new(stream)
	c := &Conn{stream: s}
	s.Init(&c.Conn, s, s.cutRead, s.call.Cancel)
	c.rd = http1.NewReader(&c.Conn)
	return c
}}
