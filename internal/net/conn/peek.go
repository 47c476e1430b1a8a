package conn

import (
	"syscall"

	"weir/internal/net/socket"
)

// Peeker looks at a socket without reading from it, and without allocating.
type Peeker struct {
	raw   syscall.RawConn
	fd    uintptr // 0 until FD has asked for it
	state socket.State
	look  func(fd uintptr)
}

// NewPeeker returns a Peeker for one goroutine at a time.
func NewPeeker(raw syscall.RawConn) *Peeker {
	p := &Peeker{raw: raw}
	p.look = func(fd uintptr) { p.state = socket.Peek(fd) }
	return p
}

// Gone reports whether the peer has closed its side with nothing left to read.
func (p *Peeker) Gone() bool { return p.raw.Control(p.look) != nil || p.state == socket.Ended }

// WasReset reports whether the peer has aborted the connection. Any goroutine may call it.
func (p *Peeker) WasReset() bool { return socket.WasReset(p.raw) }

// Stale reports whether an idle connection is unusable: closed, broken, or holding unsolicited bytes.
func (p *Peeker) Stale() bool { return p.raw.Control(p.look) != nil || p.state != socket.Empty }

// FD returns the socket's descriptor. The socket must stay open while the caller uses it. Only the first call allocates.
func (p *Peeker) FD() uintptr {
	if p.fd == 0 {
		_ = p.raw.Control(func(fd uintptr) { p.fd = fd }) // It fails only for a closed socket.
	}
	return p.fd
}

// BytesAcked returns how many bytes the peer of a TCP connection has acknowledged, or 0 if the kernel doesn't say.
func BytesAcked(c syscall.Conn) int64 { return socket.BytesAcked(c) }
