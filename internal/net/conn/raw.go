package conn

import (
	"io"
	"syscall"

	"weir/internal/base/mono"
	"weir/internal/net/socket"
)

// Skip returns what is left of a and b after their first n bytes.
func Skip(a, b []byte, n int) (restOfA, restOfB []byte) {
	if n <= len(a) {
		return a[n:], b
	}
	return nil, b[n-len(a):]
}

func writeInTurn(w io.Writer, a, b []byte) (int, error) {
	n, err := w.Write(a)
	if err != nil || len(b) == 0 {
		return n, err
	}
	more, err := w.Write(b)
	return n + more, err
}

// rawWriter writes to a socket with socket.SendPair.
type rawWriter struct {
	raw         syscall.RawConn
	first, rest []byte
	err         error
	once        bool                  // don't wait for room
	try         func(fd uintptr) bool // attempt, bound once
}

// attempt returns false to wait until the socket accepts more.
func (w *rawWriter) attempt(fd uintptr) bool {
	for len(w.first)+len(w.rest) > 0 {
		n, err := socket.SendPair(fd, w.first, w.rest)
		if err == syscall.EAGAIN {
			return w.once
		}
		if err != 0 {
			w.err = err
			return true
		}
		w.first, w.rest = Skip(w.first, w.rest, n)
	}
	return true
}

// Write behaves like net.Conn's.
func (w *rawWriter) Write(p []byte) (int, error) { return w.writePair(p, nil) }

func (w *rawWriter) writePair(a, b []byte) (int, error) {
	w.first, w.rest = a, b
	w.err = nil
	err := w.raw.Write(w.try)
	if err == nil {
		err = w.err
	}
	n := len(a) + len(b) - len(w.first) - len(w.rest)
	w.first, w.rest = nil, nil
	return n, err
}

// WriteNow writes what the socket takes of a and b without waiting, and returns how much that was. Without UseRaw it writes
// nothing. The next write repeats any error.
func (c *Conn) WriteNow(a, b []byte) int {
	w := c.writer
	if w == nil {
		return 0
	}
	w.once = true
	n, _ := w.writePair(a, b)
	w.once = false
	return n
}

// rawReader reads what a socket has.
type rawReader struct {
	room []byte
	n    int
	try  func(fd uintptr) // attempt, bound once
}

func (r *rawReader) attempt(fd uintptr) { r.n, _ = socket.Recv(fd, r.room, 0) }

// ReadNow reads what has arrived without waiting, and returns how much that was. It reads nothing without UseRaw, after Abort, or past the
// read deadline. The next read says why, and finds the end of a connection that has failed.
func (c *Conn) ReadNow(p []byte) int {
	if !c.mayReadNow() {
		return 0
	}
	if c.reader == nil {
		c.reader = new(rawReader)
		c.reader.try = c.reader.attempt
	}
	r := c.reader
	r.room, r.n = p, 0
	_ = c.writer.raw.Control(r.try) // a closed socket has nothing
	r.room = nil
	return r.n
}

func (c *Conn) mayReadNow() bool {
	due := c.ReadDue()
	return c.writer != nil && !c.aborted.Load() && (due == 0 || mono.Now() < due)
}

// SpliceNow is ReadNow, but passes the bytes on to another connection with UseRaw. See [socket.Splice].
func (c *Conn) SpliceNow(to *Conn, n int, spill func() []byte) (sent, spilled int) {
	if !c.mayReadNow() {
		return 0, 0
	}
	_ = c.writer.raw.Control(func(source uintptr) { // a closed socket moves nothing
		_ = to.writer.raw.Control(func(target uintptr) { sent, spilled = socket.Splice(source, target, n, spill) })
	})
	return sent, spilled
}
