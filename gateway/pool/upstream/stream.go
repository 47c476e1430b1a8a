package upstream

import (
	"bytes"
	"crypto/sha1" //nolint:gosec // required by RFC 6455
	"encoding/base64"
	"net/http"
	"slices"
	"sync/atomic"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/grpc"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
)

// stream is the HTTP/2 side of a Conn. As a net.Conn it carries the bare bytes of the response body, or of a tunnel.
type stream struct {
	conn.Alarms
	call    h2.Call
	secure  bool
	refused error         // why the head was not sent
	left    int64         // unsent bytes of a request body of known length; otherwise negative
	sending chan struct{} // closed when sendRest's goroutine is done; nil if there is none

	resumable atomic.Bool  // cutRead leaves the stream open; see Conn.AllowResume
	wroteAt   atomic.Int64 // see Conn.WroteAt

	protocol string // of the requested tunnel, or empty
	key      string // its Sec-WebSocket-Key
}

// begin makes s the stream that was reserved on c.
func (s *stream) begin(c *h2.Client, secure bool) {
	s.call.Begin(c)
	s.Renew()
	s.secure, s.refused, s.sending, s.protocol = secure, nil, nil, ""
	s.resumable.Store(false)
	s.wroteAt.Store(0)
}

// cutRead ends a read that has timed out or was aborted.
func (s *stream) cutRead() {
	if s.resumable.Load() {
		s.call.Interrupt()
	} else {
		s.call.Cancel()
	}
}

// send never waits, because the response may come before there is a window for the whole body. readHead reports failures.
func (s *stream) send(h *http1.Head, body []byte, trailers *http1.Head, whole bool) {
	r := h2.Request{Head: h, Secure: s.secure, TE: isGRPC(h), End: !h.Chunked && h.Length <= 0} // gRPC servers insist on TE
	s.left = h.Length - int64(len(body))
	if h.Chunked {
		s.left = -1
	}
	if h.UpgradeOpt { // becomes an extended CONNECT (RFC 8441)
		r.Protocol, _ = h.Lookup("upgrade")
		key, _ := h.Lookup("sec-websocket-key")
		s.protocol, s.key, s.left, r.End, whole = string(r.Protocol), string(key), -1, false, false
	}
	defer s.call.Flush()
	if s.refused = s.call.Ask(&r); s.refused != nil || r.End {
		return
	}
	if !whole || !h.Chunked || trailers.NextTrailer(0) < 0 {
		trailers = nil
	}
	end := (whole || s.left == 0) && trailers == nil
	if len(body) > 0 || end {
		n, err := s.call.AddData(body, end)
		if err != nil {
			return
		}
		body = body[n:]
	}
	if len(body) == 0 && trailers != nil {
		if ok, err := s.call.AddTrailers(trailers); ok || err != nil {
			return
		}
	}
	if len(body) > 0 || trailers != nil {
		if !whole || len(body) <= maxCopied {
			body = bytes.Clone(body)
		}
		s.sendRest(body, trailers, end)
	}
}

// maxCopied is the longest unsent rest of a whole body that a stream copies.
const maxCopied = 64 << 10

// sendRest sends what flow control has held back, in a goroutine that Close waits for.
func (s *stream) sendRest(rest []byte, trailers *http1.Head, end bool) {
	var last *http1.Head
	if trailers != nil {
		last = &http1.Head{Buf: bytes.Clone(trailers.Buf), Fields: slices.Clone(trailers.Fields)}
	}
	s.sending = make(chan struct{})
	go func() {
		defer close(s.sending)
		if s.call.WriteData(rest, end) == nil && last != nil {
			s.call.WriteTrailers(last) //nolint:errcheck // the reader gets it too
		}
		s.call.Flush()
	}()
}

func isGRPC(h *http1.Head) bool {
	v, _ := h.Lookup("content-type")
	return grpc.IsType(http1.View(v))
}

// write sends a piece of the body, or with end its trailers. The last piece of a known length ends the body by itself.
func (s *stream) write(piece []byte, trailers *http1.Head, end bool) error {
	if s.refused != nil {
		return s.refused
	}
	err := s.BeginWrite()
	if err != nil {
		return err
	}
	s.wroteAt.Store(int64(mono.Never))
	if s.sending != nil {
		<-s.sending
	}
	s.left -= int64(len(piece))
	if end {
		err = s.call.WriteTrailers(trailers)
	} else {
		err = s.call.WriteData(piece, s.left == 0)
	}
	s.call.Flush()
	s.wroteAt.Store(int64(mono.Now()))
	return s.EndWrite(err)
}

// readHead waits for a head other than 100 Continue, and gives it framing. here says that the next read will not wait.
func (s *stream) readHead(toHead bool) (h *http1.Head, here bool, err error) {
	if err := s.BeginRead(); err != nil {
		return nil, false, err
	}
	var r *h2.Response
	for err = s.refused; err == nil && (r == nil || r.Head.Status == http.StatusContinue); {
		r, err = s.call.ReadHead()
	}
	if err = s.EndRead(err); err != nil {
		return nil, false, err
	}
	if r.Head.Status >= http.StatusOK { // only the wait for a head can be interrupted
		s.resumable.Store(false)
	}
	switch h = &r.Head; {
	case h.Status < 200, r.Fault != http1.None:
	case h.Status < 300 && s.protocol != "":
		r.Decoded = s.switched(h)
	case toHead || http1.NoBody(h.Status):
		if r.Length >= 0 {
			r.AddLength(r.Length)
		}
	case r.Ends: // if it promised bytes, reading the body fails
		r.AddLength(max(0, r.Length))
	case r.Announces || isGRPC(h): // HTTP/1 can forward trailers only after chunks
		r.AddLength(-1)
	default:
		r.AddLength(r.Length)
	}
	if f := r.End(); f != http1.None {
		return nil, false, f
	}
	return h, r.Here, nil
}

// switched turns the response that accepts an extended CONNECT into the 101 that an HTTP/1 server would have sent.
func (s *stream) switched(h *http1.Head) (d http1.Decoded) {
	d.Begin(Limits)
	d.Response(http.StatusSwitchingProtocols, "Switching Protocols")
	for i := range h.Fields {
		if name := http1.View(h.Name(i)); name != "sec-websocket-accept" {
			d.Add(name, http1.View(h.Value(i)))
		}
	}
	d.Add("Connection", "Upgrade")
	d.Add("Upgrade", s.protocol)
	if http1.EqualFold(s.protocol, "websocket") {
		sum := sha1.Sum([]byte(s.key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) //nolint:gosec // required by RFC 6455
		d.Add("Sec-WebSocket-Accept", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return d
}

// Read reads from the response body.
func (s *stream) Read(p []byte) (int, error) {
	if err := s.BeginRead(); err != nil {
		return 0, err
	}
	n, err := s.call.Read(p)
	return n, s.EndRead(err)
}

// Write writes to the tunnel.
func (s *stream) Write(p []byte) (int, error) {
	if err := s.write(p, nil, false); err != nil {
		return 0, err
	}
	return len(p), nil
}

// CloseWrite half-closes the tunnel.
func (s *stream) CloseWrite() error {
	defer s.call.Flush()
	return s.call.WriteData(nil, true)
}

// Close cancels the stream unless it has ended.
func (s *stream) Close() error {
	s.call.Close()
	s.Stop()
	if s.sending != nil {
		<-s.sending
	}
	return nil
}
