package h3

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/quic-go/qpack"

	"weir/internal/net/http1"
)

// bodyWait is how long a request without Content-Length is held to see whether its stream ends. It is short, because a client
// that streams may wait for the response before it sends anything.
const bodyWait = 50 * time.Millisecond

// ReadHead reads the request's head, which is valid until the handler returns. An http1.Fault or os.ErrDeadlineExceeded deserves a
// response, and the head then has the method if that is known. After any other error nobody is left to answer.
func (s *Stream) ReadHead(limits http1.Limits, timeout time.Duration) (*http1.Head, error) {
	s.limits = limits
	s.block = s.block[:0]
	s.head.Begin(limits)
	s.trailers.Begin(limits)
	deadline := time.Now().Add(timeout)
	_ = s.SetReadDeadline(deadline)      // it never fails
	defer s.SetReadDeadline(time.Time{}) //nolint:errcheck // likewise
	return &s.head.Head, s.readHead(deadline)
}

func (s *Stream) readHead(deadline time.Time) error {
	switch err := s.nextFrame(); {
	case err == io.EOF:
		return s.failStream(codeIncomplete)
	case err != nil:
		return err
	case s.frames.kind != frameHeaders:
		return s.failConn(codeFrameUnexpected)
	}
	if err := s.readFields(&s.head, false); err != nil {
		return err
	}
	s.expected = s.fields.Length()
	hasBody, err := s.hasBody(deadline)
	if err != nil {
		return err
	}
	if fault := s.fields.EndRequest(hasBody); fault != http1.None {
		return fault
	}
	return nil
}

// hasBody reports whether a body follows the head. HTTP/3 has no flag for that, and the end of the stream may come in a later packet.
func (s *Stream) hasBody(deadline time.Time) (bool, error) {
	if s.expected > 0 {
		return true, nil
	}
	if method := string(s.head.Head.Method()); method != http.MethodGet && method != http.MethodHead {
		deadline = time.Now().Add(bodyWait)
	}
	_ = s.SetReadDeadline(deadline) // it never fails
	switch err := s.awaitData(); {
	case err == io.EOF:
		return s.trailing, nil
	case err == nil, errors.Is(err, os.ErrDeadlineExceeded):
		return true, nil
	default:
		return false, err
	}
}

// nextFrame starts the next DATA or HEADERS frame. Frames of unknown types are skipped.
func (s *Stream) nextFrame() error {
	for {
		switch err := s.frames.next(); {
		case err != nil:
			return s.readError(err)
		case s.frames.kind == frameData, s.frames.kind == frameHeaders:
			return nil
		case neverFromClient(s.frames.kind), controlOnly(s.frames.kind):
			return s.failConn(codeFrameUnexpected)
		}
	}
}

// readFields decodes the current HEADERS frame into to. A section over the size limit is left unread.
func (s *Stream) readFields(to *http1.Decoded, trailer bool) (err error) {
	if uint64(len(s.block))+s.frames.left > uint64(s.limits.Bytes) {
		return http1.HeadTooLarge
	}
	if s.block, err = s.frames.appendRest(s.block); err != nil {
		return s.readError(err)
	}
	next := qpack.NewDecoder().Decode(s.block)
	s.block = s.block[:0]
	s.fields.Begin(to, s.limits, trailer)
	for {
		field, err := next()
		if err != nil && err != io.EOF {
			return s.failConn(codeDecompression)
		}
		if err == io.EOF || !s.fields.Add(field.Name, field.Value) {
			break
		}
	}
	switch wellFormed := s.fields.End(); {
	case to.Fault.TooLarge():
		return to.Fault
	case !wellFormed:
		return s.failStream(codeMessageError)
	}
	return nil
}

// awaitData returns nil once the current frame has body bytes left, and io.EOF at the end of the request.
func (s *Stream) awaitData() error {
	for !s.drained {
		switch f := &s.frames; {
		case f.left > 0 && f.kind == frameData:
			return nil
		case f.left > 0 && f.kind == frameHeaders:
			if err := s.readTrailers(); err != nil {
				return err
			}
		default:
			if err := s.nextOfBody(); err != nil {
				return err
			}
		}
	}
	return io.EOF
}

// nextOfBody starts the next frame after the head, and holds the body to its Content-Length.
func (s *Stream) nextOfBody() error {
	switch err := s.nextFrame(); {
	case err == io.EOF && s.expected > 0:
		return s.failStream(codeMessageError)
	case err == io.EOF:
		s.drained = true
	case err != nil:
		return err
	case s.trailing:
		return s.failConn(codeFrameUnexpected)
	case s.frames.kind == frameHeaders:
		s.trailing = true
	case s.expected >= 0 && s.frames.left > uint64(s.expected):
		return s.failStream(codeMessageError)
	}
	return nil
}

func (s *Stream) readTrailers() error {
	err := s.readFields(&s.trailers, true)
	if fault, ok := errors.AsType[http1.Fault](err); ok {
		s.trailerFault = fault
		s.drained = true
		return nil
	}
	s.trailerFault = s.trailers.Fault
	return err
}

// Read reads from the request body.
func (s *Stream) Read(p []byte) (int, error) {
	if err := s.awaitData(); err != nil {
		if s.drained {
			s.window.release()
		}
		return 0, err
	}
	n, err := s.frames.read(p)
	if s.expected > 0 {
		s.expected -= int64(n)
	}
	s.pace(n)
	return n, s.readError(err)
}

// Drained reports whether a read has reached the end of the request.
func (s *Stream) Drained() bool { return s.drained }

// Trailers returns the request's trailers, once it is drained. Without any, the head has no fields.
func (s *Stream) Trailers() (*http1.Head, http1.Fault) { return &s.trailers.Head, s.trailerFault }
