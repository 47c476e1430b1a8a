package http1

import (
	"errors"
	"io"
	"sync"
)

// Buffer sizes: a head is read into a small buffer; a body that does not fit behind its head moves on into a large one.
// A huge one is for a long body that moves fast.
const (
	SmallBuffer = 4 << 10
	LargeBuffer = 32 << 10
	HugeBuffer  = 128 << 10
)

var (
	small = sync.Pool{New: func() any { return new([SmallBuffer]byte) }}
	large = sync.Pool{New: func() any { return new([LargeBuffer]byte) }}
	huge  = sync.Pool{New: func() any { return new([HugeBuffer]byte) }}
)

// AcquireBuffer returns a buffer of at least n bytes with undefined content.
func AcquireBuffer(n int) []byte {
	switch {
	case n <= SmallBuffer:
		return small.Get().(*[SmallBuffer]byte)[:]
	case n <= LargeBuffer:
		return large.Get().(*[LargeBuffer]byte)[:]
	case n <= HugeBuffer:
		return huge.Get().(*[HugeBuffer]byte)[:]
	}
	return make([]byte, n)
}

// ReleaseBuffer returns a buffer from AcquireBuffer to its pool. The caller must not use it again. Other sizes are ignored.
func ReleaseBuffer(b []byte) {
	switch cap(b) {
	case SmallBuffer:
		small.Put((*[SmallBuffer]byte)(b[:SmallBuffer]))
	case LargeBuffer:
		large.Put((*[LargeBuffer]byte)(b[:LargeBuffer]))
	case HugeBuffer:
		huge.Put((*[HugeBuffer]byte)(b[:HugeBuffer]))
	}
}

// Reader reads messages from a connection. A head pins its buffer, so later body bytes go into another one. It holds a buffer only
// from the first Fill until Release, so an idle connection costs none. It is not safe for concurrent use.
type Reader struct {
	src    io.Reader
	buf    []byte
	r, w   int
	held   bool   // views of the current head point into buf
	stream bool   // src is an HTTP/2 stream, so buf holds only body bytes
	wide   bool   // the last message needed a large buffer and fitted one, so the next begins in one
	lent   bool   // see Lend
	pinned []byte // the buffer those views point into, once reading moved on
}

// NewReader returns a reader of src.
func NewReader(src io.Reader) Reader { return Reader{src: src} }

// Buffered returns the number of unconsumed bytes.
func (r *Reader) Buffered() int { return r.w - r.r }

// Bytes returns the unconsumed bytes. They are valid until the next Fill.
func (r *Reader) Bytes() []byte { return r.buf[r.r:r.w] }

// Discard consumes n bytes.
func (r *Reader) Discard(n int) { r.r += n }

// Room returns at least one byte of free space, for a caller that reads from the connection itself. Call Grew afterwards.
func (r *Reader) Room() []byte {
	r.makeRoom()
	return r.buf[r.w:]
}

// Grew records that n bytes were read into Room.
func (r *Reader) Grew(n int) { r.w += n }

// Resize moves the unconsumed bytes of a body into a buffer of the size that AcquireBuffer has for n, unless they are in one.
// n must be above Buffered. Views of consumed body bytes become invalid.
func (r *Reader) Resize(n int) {
	size := LargeBuffer
	if n > LargeBuffer {
		size = max(n, HugeBuffer)
	}
	if !r.held && len(r.buf) == size {
		r.w = copy(r.buf, r.buf[r.r:r.w])
		r.r = 0
		return
	}
	b := AcquireBuffer(size)
	r.w = copy(b, r.buf[r.r:r.w])
	r.r = 0
	if r.held {
		r.pinned, r.held = r.buf, false
	} else {
		ReleaseBuffer(r.buf)
	}
	r.buf = b
}

// Filled reports whether the last read has filled the buffer, so that more has probably arrived.
func (r *Reader) Filled() bool { return r.buf != nil && r.w == len(r.buf) }

// Fill reads once. A nil error means that at least one byte arrived.
func (r *Reader) Fill() error {
	r.makeRoom()
	for range 8 {
		n, err := r.src.Read(r.buf[r.w:])
		r.w += n
		if n > 0 {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return io.ErrNoProgress
}

func (r *Reader) makeRoom() {
	switch {
	case r.buf == nil && r.wide:
		r.buf, r.r, r.w = AcquireBuffer(LargeBuffer), 0, 0
	case r.buf == nil:
		r.buf, r.r, r.w = AcquireBuffer(SmallBuffer), 0, 0
	case r.held && r.w == r.r: // a body begins that is not all here
		r.pinned, r.held = r.buf, false
		r.buf, r.r, r.w = AcquireBuffer(LargeBuffer), 0, 0
	case r.held: // a part of it that must be seen whole (a chunk header) is here: it moves along
		b := AcquireBuffer(max(LargeBuffer, 2*(r.w-r.r)))
		n := copy(b, r.buf[r.r:r.w])
		r.pinned, r.held = r.buf, false
		r.buf, r.r, r.w = b, 0, n
	case r.stream && r.r == SmallBuffer && len(r.buf) == SmallBuffer: // the body has filled the small buffer
		ReleaseBuffer(r.buf)
		r.buf, r.r, r.w = AcquireBuffer(LargeBuffer), 0, 0
	case r.r == r.w:
		r.r, r.w = 0, 0
	case r.w == len(r.buf) && r.r > 0:
		r.w = copy(r.buf, r.buf[r.r:r.w])
		r.r = 0
	case r.w == len(r.buf):
		b := AcquireBuffer(2 * len(r.buf))
		r.w = copy(b, r.buf)
		ReleaseBuffer(r.buf)
		r.buf = b
	}
}

// ReadRequest reads a request head into h, and pins its buffer until Unpin. io.EOF means that the connection ended between requests.
func (r *Reader) ReadRequest(h *Head, lim Limits) error { return r.readHead(h, lim, true) }

// ReadResponse is ReadRequest for a response head.
func (r *Reader) ReadResponse(h *Head, lim Limits) error { return r.readHead(h, lim, false) }

func (r *Reader) readHead(h *Head, lim Limits, request bool) error {
	h.Reset()
	for {
		if r.w > r.r {
			n, f := h.parse(r.buf[r.r:r.w], lim, request)
			if f != None {
				return f
			}
			if n > 0 {
				r.r += n
				r.held = true
				r.wide = h.Length > int64(SmallBuffer-n) && h.Length <= int64(LargeBuffer-n)
				return nil
			}
		}
		if err := r.Fill(); err != nil {
			if r.w > r.r && errors.Is(err, io.EOF) {
				return io.ErrUnexpectedEOF
			}
			return err
		}
	}
}

// Unpin declares that the last head is no longer in use.
func (r *Reader) Unpin() {
	r.held = false
	if r.pinned != nil {
		ReleaseBuffer(r.pinned)
		r.pinned = nil
	}
}

// ReleaseBody frees the buffer if it holds neither a head nor unconsumed bytes.
func (r *Reader) ReleaseBody() {
	if !r.held && r.r == r.w {
		ReleaseBuffer(r.buf)
		r.buf = nil
		r.r, r.w = 0, 0
	}
}

// Lend returns the buffer that Bytes points into, and makes the next Release leave it to the caller. Nothing may be read until then.
func (r *Reader) Lend() []byte {
	r.lent = true
	return r.buf
}

// Release frees the buffers, and drops unconsumed bytes.
func (r *Reader) Release() {
	r.Unpin()
	if r.buf != nil && !r.lent {
		ReleaseBuffer(r.buf)
	}
	r.buf = nil
	r.r, r.w = 0, 0
	r.lent = false
}
