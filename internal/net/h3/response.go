package h3

import (
	"bytes"
	"strconv"

	"github.com/quic-go/qpack"

	"weir/internal/net/http1"
)

// queuedTail is the most that the last Send leaves with QUIC without waiting for it to go out.
const queuedTail = 16 << 10

// Send sends those parts of a response that are given. With end, the stream ends after them. It waits for the client's flow control.
func (s *Stream) Send(head *http1.Head, data []byte, trailers *http1.Head, end bool) error {
	s.out = s.out[:0]
	if head != nil {
		s.appendHead(head)
	}
	if len(data) > 0 {
		s.out = appendFrame(s.out, frameData, data)
	}
	s.appendTrailers(trailers)
	if len(s.out) > 0 && !(end && len(s.out) <= queuedTail && s.quic.TryWriteAll(s.out) == nil) {
		if _, err := s.quic.WriteWithLimit(s.out, s.count); err != nil {
			return err
		}
	}
	if !end {
		return nil
	}
	s.stopWatching()
	s.ended.Store(true)
	return s.quic.Close()
}

// count is told of each packet's share of a write, and allows all of it.
func (s *Stream) count(n int) int {
	s.sent.Add(int64(n))
	return n
}

// Progress returns how many bytes have gone out, even during a Send. starved is always true: there is no socket to ask for more.
func (s *Stream) Progress() (sent int64, starved bool) { return s.sent.Load(), true }

// appendHead adds a HEADERS frame, without the fields that belong to an HTTP/1 connection.
func (s *Stream) appendHead(h *http1.Head) {
	s.encodeNumber(":status", int64(h.Status))
	for i := range h.Fields {
		k := http1.KnownName(http1.View(h.Name(i))) // a built head is not classified
		if k == http1.Trailer || !k.HopByHop() && k != http1.ContentLength {
			s.encodeField(h, i)
		}
	}
	if h.Length >= 0 && h.Status >= 200 {
		s.encodeNumber("content-length", h.Length)
	}
	s.endSection()
}

// appendTrailers adds a HEADERS frame, if h has fields that may be forwarded. h may be nil.
func (s *Stream) appendTrailers(h *http1.Head) {
	for i := h.NextTrailer(0); i >= 0; i = h.NextTrailer(i + 1) {
		s.encodeField(h, i)
	}
	if s.section.Len() > 0 {
		s.endSection()
	}
}

func (s *Stream) encodeField(h *http1.Head, i int) {
	s.text = s.text[:0]
	for _, c := range h.Name(i) {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		s.text = append(s.text, c)
	}
	s.encode(http1.View(s.text), bytes.Trim(h.Value(i), " \t"))
}

func (s *Stream) encodeNumber(name string, n int64) {
	s.text = strconv.AppendInt(s.text[:0], n, 10)
	s.encode(name, s.text)
}

func (s *Stream) encode(name string, value []byte) {
	_ = s.encoder.WriteField(qpack.HeaderField{Name: name, Value: http1.View(value)}) // it writes to memory
}

func (s *Stream) endSection() {
	_ = s.encoder.Close() // it only prepares the next section
	s.out = appendFrame(s.out, frameHeaders, s.section.Bytes())
	s.section.Reset()
}
