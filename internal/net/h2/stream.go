package h2

import (
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/budget"
	"weir/internal/net/http1"
)

// Stream is one request and its response, valid until the handler returns. One goroutine may read while another writes. Any goroutine
// may call CloseRead, Reset and IsGone.
type Stream struct {
	// Owner is for the code that acquired the stream. The package doesn't touch it.
	Owner any

	stream
	head     http1.Decoded
	length   int64
	connect  bool
	gone     atomic.Bool
	reopened bool
}

// stream is the state that Stream and Call share: unread data and windows. The connection's lock guards it.
type stream struct {
	c      *base
	id     uint32
	served *Stream // of a server
	call   *Call   // of a client

	inflow
	in          unread
	left        int64 // what Content-Length says of the body that has not come; -1: nothing
	sendWindow  int64
	sent        int64 // bytes of the body that were put into frames
	body        bool  // the request has one
	headed      bool  // the peer's head has come
	remoteEnd   bool  // the peer has sent all
	localEnd    bool  // all is said here
	whole       bool  // both
	readErr     error // CloseRead
	err         error // it is over
	needsWindow bool  // in turns: for data
	queued      bool  // in turns
	drained     bool  // Read has returned io.EOF; owned by the reader
	trailers    http1.Decoded
	readable    sync.Cond
	writable    sync.Cond
}

var (
	errReset    = errors.New("the client reset the stream")
	errConnOver = errors.New("the connection is closed")
	errCut      = errors.New("the stream was aborted")
	errEnded    = errors.New("BUG: write after the end of the stream")
)

var streams = sync.Pool{New: func() any { return new(Stream) }}

func (o *Options) acquire() *Stream {
	if o.Acquire != nil {
		return o.Acquire()
	}
	return streams.Get().(*Stream)
}

func (o *Options) release(s *Stream) {
	if o.Release != nil {
		o.Release(s)
		return
	}
	streams.Put(s)
}

// begin makes s the stream of that number.
func (s *Stream) begin(c *Conn, id uint32) {
	s.gone.Store(false)
	s.served, s.reopened = s, false
	s.stream.begin(&c.base)
	s.id, s.headed = id, true
}

// begin makes s a stream of c.
func (s *stream) begin(c *base) {
	s.c = c
	s.in.reset()
	s.inflow = inflow{recvWindow: streamWindow, hold: budget.Unlimited}
	s.drained = false
	s.trailers.Begin(http1.Limits{})
	s.sent = 0
	s.body, s.headed, s.remoteEnd, s.localEnd, s.whole, s.needsWindow = false, false, false, false, false, false
	s.readErr, s.err = nil, nil
	s.readable.L, s.writable.L = &c.mu, &c.mu
}

// Head returns the request's head, exactly as http1 would parse the same request. It is valid until the handler returns. After a
// fault only its Method may be used.
//
// :authority appears as Host, and cookies as one field. Chunked is set if the body's length is unknown or trailers are announced;
// read the body with [http1.Body.FromStream]. An extended CONNECT appears as a GET that asks for an upgrade.
func (s *Stream) Head() (*http1.Head, http1.Fault) { return &s.head.Head, s.head.Fault }

// IsConnect reports whether the request is an extended CONNECT (RFC 8441).
func (s *Stream) IsConnect() bool { return s.connect }

// HasBody reports whether the request has a body, even an empty one.
func (s *Stream) HasBody() bool { return s.body }

// IsGone reports whether the client has reset the stream, provoked a reset, or lost its connection.
func (s *Stream) IsGone() bool { return s.gone.Load() }

// Progress returns how many bytes of the response body were put into frames, and whether flow control allows no more. Any goroutine
// may call it.
func (s *Stream) Progress() (sent int64, starved bool) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return s.sent, s.sendWindow <= 0 || s.c.sendWindow <= 0
}

// Read waits for bytes of the body. The peer may send more as they are read. io.EOF is the end; it may come with the last bytes.
// The last byte of a request with a content-length is held back until the stream ends, as more data would make it malformed.
func (s *stream) Read(p []byte) (int, error) {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		ready := s.in.size
		if s.left == 0 && !s.remoteEnd && !c.client {
			ready--
		}
		switch {
		case s.readErr != nil:
			return 0, s.readErr
		case ready > 0: // not if err is to end it at once: nothing is left then
			n := s.in.read(p[:min(len(p), ready)])
			s.tookLocked(n, true)
			if s.in.size == 0 {
				s.emptiedLocked()
			}
			c.kickLocked()
			if s.remoteEnd && s.in.size == 0 && s.err == nil {
				s.drained = true
				return n, io.EOF
			}
			return n, nil
		case s.remoteEnd && (s.err == nil || c.client):
			s.emptiedLocked()
			s.drained = true
			return 0, io.EOF
		case s.err != nil:
			return 0, s.err
		}
		s.awaited = true
		s.readable.Wait()
		s.awaited = false
	}
}

// AwaitData waits for at most d, and reports whether body bytes, the end or an error have arrived. Unlike CloseRead, giving up
// leaves the stream intact. No Read may be running.
func (s *Stream) AwaitData(d time.Duration) bool {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	hasArrived := func() bool { return s.in.size > 0 || s.remoteEnd || s.readErr != nil || s.err != nil }
	if hasArrived() {
		return true
	}
	isWaiting := true // guarded by c.mu, so that a late timer doesn't touch a reused stream
	timer := time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if isWaiting {
			isWaiting = false
			s.readable.Signal()
		}
	})
	defer timer.Stop()
	s.awaited = true
	for isWaiting && !hasArrived() {
		s.readable.Wait()
	}
	s.awaited = false
	isWaiting = false
	return hasArrived()
}

// Drained reports whether Read has returned io.EOF. Only the reader may call it.
func (s *stream) Drained() bool { return s.drained }

// Trailers returns the trailers, which may be empty. Call it only once the stream is drained.
func (s *stream) Trailers() (*http1.Head, http1.Fault) { return &s.trailers.Head, s.trailers.Fault }

// CloseRead makes the pending read and all later ones fail, and drops unread data.
func (s *Stream) CloseRead() {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.readErr = errCut
	s.dropLocked()
	s.readable.Signal()
	s.c.kickLocked()
}

// Reopen undoes CloseRead after a complete response, so that the handler can discard the rest of the request. The client may then stop
// short of its content-length. Reopen reports whether there is more to read.
func (s *Stream) Reopen() bool {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.localEnd || s.remoteEnd || s.err != nil {
		return false
	}
	s.readErr, s.left, s.reopened = nil, noLength, true
	s.dropLocked()
	window := streamWindow + s.growth
	if used := window - s.recvWindow; used > 0 {
		c.out = appendWindowUpdate(c.roomLocked(), s.id, used)
	}
	s.recvWindow, s.owed = window, 0
	c.kickLocked()
	return true
}

// Reset ends the stream in both directions with INTERNAL_ERROR.
func (s *Stream) Reset() {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.err == nil {
		s.c.tellResetLocked(&s.stream, InternalError)
		s.c.closeLocked(&s.stream, errCut, false)
		s.c.kickLocked()
	}
}

// WriteHead queues a response head, interim or final. end says that nothing follows. Flush sends it.
//
// It leaves out hop-by-hop fields, and sends h.Length as content-length unless that is negative or h is Chunked. Answer an extended
// CONNECT like the upgrade that Head showed: 101 goes out as 200, and a 2xx, which would falsely open the tunnel, as 502.
func (s *Stream) WriteHead(h *http1.Head, end bool) error {
	status, omit := h.Status, ""
	if s.connect {
		omit = "sec-websocket-accept"
		if status == 101 {
			status = 200
		} else if status/100 == 2 {
			status = 502
		}
	}
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := s.turnLocked(0); err != nil {
		return err
	}
	at := s.beginBlockLocked(end)
	c.out = c.enc.status(c.out, status)
	for name, value := range c.enc.fieldsOf(h, omit, true) {
		c.out = c.enc.field(c.out, name, value)
	}
	s.endBlockLocked(at, end)
	return nil
}

// WriteTrailers ends the body with those fields of h that may be forwarded. If there are none, or h is nil, it ends the body with
// an empty DATA frame. It waits for room.
func (s *stream) WriteTrailers(h *http1.Head) error {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if _, err := s.turnLocked(0); err != nil {
		return err
	}
	s.addTrailersLocked(h)
	return nil
}

func (s *stream) addTrailersLocked(h *http1.Head) {
	c, i := s.c, h.NextTrailer(0)
	if i < 0 {
		s.addLocked(nil, true)
		return
	}
	at := s.beginBlockLocked(true)
	for ; i >= 0; i = h.NextTrailer(i + 1) {
		c.out = c.enc.field(c.out, h.Name(i), h.Value(i))
	}
	s.endBlockLocked(at, true)
}

// beginBlockLocked starts a HEADERS frame, and returns its offset in the output.
func (s *stream) beginBlockLocked(end bool) (at int) {
	c, flags := s.c, uint8(flagEndHeaders)
	if end {
		flags |= flagEndStream
	}
	c.growLocked(1 << 10)
	at = len(c.out)
	c.out = c.enc.begin(appendHeader(c.out, 0, frameHeaders, flags, s.id))
	return at
}

func (s *stream) endBlockLocked(at int, end bool) {
	s.c.out = endHead(s.c.out, at)
	s.localEnd = end
	s.wholeLocked()
	s.c.passLocked()
}

// endHead writes the length of the head whose frame begins there, or makes several frames of it.
func endHead(b []byte, at int) []byte {
	n := len(b) - at - frameHeader
	if n <= maxFrame {
		b[at], b[at+1], b[at+2] = byte(n>>16), byte(n>>8), byte(n)
		return b
	}
	h := parseHeader(b[at:])
	rest := append([]byte(nil), b[at+frameHeader:]...)
	b = b[:at]
	for kind, flags := frameHeaders, h.flags&^flagEndHeaders; len(rest) > 0; kind, flags = frameContinuation, 0 {
		n := min(len(rest), maxFrame)
		if n == len(rest) {
			flags |= flagEndHeaders
		}
		b = append(appendHeader(b, n, kind, flags, h.stream), rest[:n]...)
		rest = rest[n:]
	}
	return b
}

// WriteData queues a piece of the body, waiting for flow control and for room in the output. end marks the last piece.
func (s *stream) WriteData(p []byte, end bool) error {
	if len(p) == 0 && !end {
		return nil
	}
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		n, err := s.turnLocked(len(p))
		if err != nil {
			return err
		}
		last := n == len(p)
		s.addLocked(p[:n], end && last)
		if p = p[n:]; last {
			return nil
		}
	}
}

// addLocked adds a frame of data.
func (s *stream) addLocked(p []byte, end bool) {
	c, flags := s.c, uint8(0)
	if end {
		flags = flagEndStream
	}
	c.growLocked(frameHeader + len(p))
	c.out = append(appendHeader(c.out, len(p), frameData, flags, s.id), p...)
	s.sent += int64(len(p))
	s.sendWindow -= int64(len(p))
	c.sendWindow -= int64(len(p))
	c.gate.said(len(p))
	if end {
		s.localEnd = true
		s.wholeLocked()
	}
	c.passLocked()
}

// Flush sends what is queued. It does not wait.
func (s *stream) Flush() {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.in.raw == nil || c.flushing || len(c.out) == 0 {
		c.kickLocked()
		return
	}
	c.flushing = true
	if c.running > 1 {
		c.mu.Unlock()
		runtime.Gosched() // others that are ready add what they have
		c.mu.Lock()
	}
	c.flushHereLocked()
}

// endRemoteLocked takes note that the peer has sent all.
func (s *stream) endRemoteLocked() {
	s.remoteEnd = true
	s.wholeLocked()
	s.readable.Signal()
}

// wholeLocked takes note of an exchange that is whole: the stream is closed, and its client may open another instead, though its handler has
// not returned.
func (s *stream) wholeLocked() {
	if s.localEnd && s.remoteEnd && !s.whole {
		s.whole = true
		s.c.past.add(s.id, endedByBoth)
		delete(s.c.streams, s.id)
		s.c.side.wholeLocked(s)
	}
}
