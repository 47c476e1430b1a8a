package conn

import (
	"syscall"

	"golang.org/x/sys/unix"

	"weir/internal/socket"
)

// Peeker looks at a socket without reading from it, and without allocating.
type Peeker struct {
	raw  syscall.RawConn
	n    int
	err  syscall.Errno
	b    [1]byte
	look func(fd uintptr)
}

// NewPeeker returns a Peeker for one goroutine at a time.
func NewPeeker(raw syscall.RawConn) *Peeker {
	p := &Peeker{raw: raw}
	p.look = func(fd uintptr) { p.n, p.err = socket.Recv(fd, p.b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT) }
	return p
}

// Gone reports whether the peer has closed its side with nothing left to read.
func (p *Peeker) Gone() bool {
	if p.raw.Control(p.look) != nil {
		return true
	}
	return p.err == 0 && p.n == 0 || p.err != 0 && p.err != syscall.EAGAIN
}

// Stale reports whether an idle connection is unusable: closed, broken, or holding unsolicited bytes.
func (p *Peeker) Stale() bool { return p.raw.Control(p.look) != nil || p.err != syscall.EAGAIN }

// BytesAcked returns how many bytes the peer of a TCP connection has acknowledged, or 0 if the kernel doesn't say.
func BytesAcked(c syscall.Conn) (n int64) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0
	}
	raw.Control(func(fd uintptr) { //nolint:errcheck // a closed connection has no count
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = int64(info.Bytes_acked)
		}
	})
	return n
}
