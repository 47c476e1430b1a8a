package h3

import (
	"bufio"
	"io"
	"slices"

	"github.com/quic-go/quic-go/quicvarint"
)

// Frame types (RFC 9114, section 7.2).
const (
	frameData        = 0x00
	frameHeaders     = 0x01
	frameCancelPush  = 0x03
	frameSettings    = 0x04
	framePushPromise = 0x05
	frameGoAway      = 0x07
	frameMaxPushID   = 0x0d
)

// Types of unidirectional streams (RFC 9114, section 6.2; RFC 9204, section 4.2).
const (
	streamControl = 0x00
	streamPush    = 0x01
	streamEncoder = 0x02
	streamDecoder = 0x03
)

// Error codes (RFC 9114, section 8.1; RFC 9204, section 6).
const (
	codeNoError         = 0x100
	codeInternal        = 0x102
	codeStreamCreation  = 0x103
	codeClosedCritical  = 0x104
	codeFrameUnexpected = 0x105
	codeFrameError      = 0x106
	codeExcessiveLoad   = 0x107
	codeMissingSettings = 0x10a
	codeRejected        = 0x10b
	codeIncomplete      = 0x10d
	codeMessageError    = 0x10e
	codeDecompression   = 0x200
)

// neverFromClient reports whether a frame type is a server's, or is reserved because HTTP/2 uses it.
func neverFromClient(kind uint64) bool {
	return kind == framePushPromise || kind == 0x02 || kind == 0x06 || kind == 0x08 || kind == 0x09
}

// controlOnly reports whether a frame type belongs on the control stream.
func controlOnly(kind uint64) bool {
	return kind == frameSettings || kind == frameGoAway || kind == frameCancelPush || kind == frameMaxPushID
}

func appendFrame(b []byte, kind uint64, payload []byte) []byte {
	b = quicvarint.Append(b, kind)
	b = quicvarint.Append(b, uint64(len(payload)))
	return append(b, payload...)
}

// frameReader reads the frames of one stream. A call that fails at a deadline loses nothing, and may be repeated.
type frameReader struct {
	in   *bufio.Reader
	kind uint64
	left uint64 // unread bytes of the current frame
}

// next skips the rest of the current frame, and starts the following one. It returns io.EOF only between frames.
func (r *frameReader) next() error {
	for r.left > 0 {
		n, err := r.in.Discard(int(min(r.left, 1<<20)))
		r.left -= uint64(n)
		if err != nil {
			return insideFrame(err)
		}
	}
	if _, err := r.in.Peek(1); err != nil {
		return err
	}
	kind, end, err := r.peekNumber(0)
	if err != nil {
		return err
	}
	length, end, err := r.peekNumber(end)
	if err != nil {
		return err
	}
	r.kind = kind
	r.left = length
	_, err = r.in.Discard(end)
	return err
}

// peekNumber returns the variable-length integer at an offset of the unread bytes, and the offset after it.
func (r *frameReader) peekNumber(at int) (n uint64, end int, err error) {
	b, err := r.in.Peek(at + 1)
	if err != nil {
		return 0, 0, insideFrame(err)
	}
	end = at + 1<<(b[at]>>6)
	if b, err = r.in.Peek(end); err != nil {
		return 0, 0, insideFrame(err)
	}
	n, _, err = quicvarint.Parse(b[at:])
	return n, end, err
}

// read reads from the current frame, which must have bytes left.
func (r *frameReader) read(p []byte) (int, error) {
	n, err := r.in.Read(p[:min(uint64(len(p)), r.left)])
	r.left -= uint64(n)
	if n > 0 {
		return n, nil // the stream repeats its error
	}
	return 0, insideFrame(err)
}

// appendRest appends the rest of the current frame to b, which grows only as bytes arrive.
func (r *frameReader) appendRest(b []byte) ([]byte, error) {
	for r.left > 0 {
		b = slices.Grow(b, 1<<10)
		n, err := r.read(b[len(b):cap(b)])
		if err != nil {
			return b, err
		}
		b = b[:len(b)+n]
	}
	return b, nil
}

func insideFrame(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
