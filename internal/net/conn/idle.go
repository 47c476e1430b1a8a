package conn

import (
	"errors"
	"io"
	"runtime"
	"syscall"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/socket"
)

// IdleReader reads from a cleartext socket without holding a buffer while it waits.
type IdleReader struct {
	c       *Conn
	room    func() []byte
	release func()
	try     func(fd uintptr) bool // attempt, bound once
	into    []byte                // of ReadInto
	unsent  []byte                // of SendAndRead
	n       int
	err     error
	tries   int
	skip    int // reads before the next yield
	backoff int // reads skipped after the last useless yield
}

const maxBackoff = 32

// NewIdleReader returns a reader that calls room for a buffer before each attempt, and release if the socket was empty.
// It returns nil unless UseRaw was called.
func (c *Conn) NewIdleReader(room func() []byte, release func()) *IdleReader {
	if c.writer == nil {
		return nil
	}
	r := &IdleReader{c: c, room: room, release: release}
	r.try = r.attempt
	return r
}

// Read waits for bytes and returns how many it put into the buffer. The end of the stream is io.EOF.
//
// It yields to other goroutines first. A busy peer's bytes have usually arrived by the next turn, which saves an empty read and
// often the wait: about a tenth of a proxied request's CPU. It yields less and less often while that doesn't help.
func (r *IdleReader) Read() (int, error) {
	r.c.Reads++
	if r.skip > 0 {
		r.skip--
		return r.wait()
	}
	runtime.Gosched()
	r.tries = 0
	n, err := r.wait()
	if r.tries > 1 {
		r.backoff = min(max(1, 2*r.backoff), maxBackoff)
		r.skip = r.backoff
	} else {
		r.backoff = 0
	}
	return n, err
}

// ReadInto is Read for a caller that keeps its buffer while it waits.
func (r *IdleReader) ReadInto(p []byte) (int, error) {
	r.into = p
	n, err := r.Read()
	r.into = nil
	return n, err
}

// recheckAfter bounds how long SendAndRead trusts the poller, which doesn't report what arrived before the call. That matters
// only if the peer has just half-closed: one that has closed answers the request with a reset.
const recheckAfter = time.Second

// SendAndRead writes request, and then reads like Read. A reply can only follow the request, so it skips the read that would
// find nothing and goes straight to the poller. The caller must have reason to think that the socket is empty.
func (r *IdleReader) SendAndRead(request []byte, now mono.Time) (int, error) {
	c := r.c
	c.Reads++
	if left := mono.Time(c.readArmed.Load()).Sub(now); left <= 0 || left > recheckAfter {
		c.arming.Lock()
		c.armLocked(now.Add(recheckAfter))
		c.arming.Unlock()
	}
	r.unsent = request
	n, err := r.wait()
	rest := r.unsent
	r.unsent = nil
	if err != nil || len(rest) == 0 {
		return n, err
	}
	if _, err := c.Write(rest); err != nil {
		return 0, errors.New(err.Error()) // not wrapped: a write timeout must not pass for a read timeout
	}
	return r.wait()
}

func (r *IdleReader) wait() (int, error) {
	r.n, r.err = 0, nil
	if err := r.c.Poll(r.try); err != nil {
		return 0, err
	}
	return r.n, r.err
}

// attempt returns false to wait until the socket is readable.
func (r *IdleReader) attempt(fd uintptr) bool {
	if len(r.unsent) > 0 {
		if n, err := socket.Send(fd, r.unsent); err == 0 {
			r.unsent = r.unsent[n:]
		} else if err != syscall.EAGAIN {
			r.err = err
		}
		return len(r.unsent) > 0
	}
	r.tries++
	room := r.into
	if room == nil {
		room = r.room()
	}
	switch n, err := socket.Recv(fd, room, 0); {
	case err == syscall.EAGAIN:
		if r.into == nil {
			r.release()
		}
		return false
	case err != 0:
		r.err = err
	case n == 0:
		r.err = io.EOF
	default:
		r.n = n
	}
	return true
}
