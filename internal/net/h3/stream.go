package h3

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"

	"weir/internal/net/h2"
	"weir/internal/net/http1"
)

// Stream is one request and its response. One goroutine may read while another sends. Reset, IsGone, Progress and the deadlines
// are for any goroutine, even after the handler has returned.
type Stream struct {
	conn *Conn
	quic *quic.Stream
	*buffers

	// Of the reader.
	frames       frameReader
	limits       http1.Limits
	expected     int64 // body bytes that Content-Length still promises; negative without one
	trailing     bool  // the trailers have begun
	trailerFault http1.Fault
	drained      bool
	window       window

	// Of the sender.
	sent    atomic.Int64
	ended   atomic.Bool // the whole response was handed to QUIC
	unwatch func() bool // undoes OnGone; may be nil
}

// buffers is the memory that a stream uses while its handler runs.
type buffers struct {
	in       *bufio.Reader
	block    []byte // a received field section
	fields   h2.RequestFields
	head     http1.Decoded
	trailers http1.Decoded

	encoder *qpack.Encoder // writes to section
	section bytes.Buffer
	text    []byte // a name in lower case, or a number
	out     []byte
}

var bufferPool = sync.Pool{New: func() any {
	b := &buffers{in: bufio.NewReaderSize(nil, 2<<10)}
	b.encoder = qpack.NewEncoder(&b.section)
	return b
}}

func newStream(c *Conn, qs *quic.Stream) *Stream {
	s := &Stream{conn: c, quic: qs, buffers: bufferPool.Get().(*buffers)}
	s.in.Reset(qs)
	s.frames.in = s.in
	return s
}

// finish follows the handler. It resets the stream if the response is incomplete, and stops an upload that nobody reads.
func (s *Stream) finish() {
	s.stopWatching()
	if s.ended.Load() {
		s.quic.CancelRead(codeNoError)
	} else {
		s.Reset()
	}
	s.in.Reset(nil)
	if max(cap(s.out), cap(s.block), s.section.Cap()) <= 4*http1.LargeBuffer {
		bufferPool.Put(s.buffers)
	}
	s.buffers = nil
}

// Reset ends the stream in both directions with H3_INTERNAL_ERROR. It doesn't block.
func (s *Stream) Reset() { s.cancel(codeInternal) }

func (s *Stream) cancel(code quic.StreamErrorCode) {
	s.quic.CancelRead(code)
	s.quic.CancelWrite(code)
}

// IsGone reports whether the stream was cancelled, or its connection closed, before the response was complete.
func (s *Stream) IsGone() bool { return s.quic.Context().Err() != nil && !s.ended.Load() }

// OnGone has f called in a goroutine of its own when IsGone becomes true. Call it at most once, before Send.
func (s *Stream) OnGone(f func()) { s.unwatch = context.AfterFunc(s.quic.Context(), f) }

func (s *Stream) stopWatching() {
	if s.unwatch != nil {
		s.unwatch()
	}
}

// errMalformed is the error of a request that breaks HTTP/3's rules. Its stream or its connection has been ended.
var errMalformed = errors.New("malformed HTTP/3 request")

func (s *Stream) failStream(code quic.StreamErrorCode) error {
	s.cancel(code)
	return errMalformed
}

func (s *Stream) failConn(code quic.ApplicationErrorCode) error {
	s.conn.closeWith(code)
	return errMalformed
}

// readError closes the connection if err says that the stream has ended inside a frame.
func (s *Stream) readError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return s.failConn(codeFrameError)
	}
	return err
}

// Write implements net.Conn. It sends bytes of the response body.
func (s *Stream) Write(p []byte) (int, error) {
	if err := s.Send(nil, p, nil, false); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close implements net.Conn. It ends only the reading: the stream itself ends when its handler returns.
func (s *Stream) Close() error {
	s.quic.CancelRead(codeNoError)
	return nil
}

// LocalAddr implements net.Conn.
func (s *Stream) LocalAddr() net.Addr { return s.conn.quic.LocalAddr() }

// RemoteAddr implements net.Conn.
func (s *Stream) RemoteAddr() net.Addr { return s.conn.quic.RemoteAddr() }

// SetDeadline implements net.Conn.
func (s *Stream) SetDeadline(t time.Time) error { return s.quic.SetDeadline(t) }

// SetReadDeadline implements net.Conn. A read that timed out may be repeated.
func (s *Stream) SetReadDeadline(t time.Time) error { return s.quic.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn. After a write has timed out, the response can't continue.
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.quic.SetWriteDeadline(t) }
