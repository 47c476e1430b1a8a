package strict

import (
	"crypto/tls"
	"errors"
	"syscall"

	"weir/internal/net/socket"
)

// watchedTLS lets go-redis notice that an idle TLS connection was closed, as it does for plain TCP. Otherwise the next
// request would fail on it.
type watchedTLS struct{ *tls.Conn }

// SyscallConn implements syscall.Conn for the pool's health check.
func (c watchedTLS) SyscallConn() (syscall.RawConn, error) {
	tcp, ok := c.NetConn().(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	raw, err := tcp.SyscallConn()
	return endOnly{raw}, err
}

// endOnly shows the health check a socket only once the server has hung up. Before that, waiting bytes may be a TLS
// session ticket, and go-redis would wait forever for a reply in them.
type endOnly struct{ syscall.RawConn }

func (r endOnly) Read(check func(fd uintptr) bool) error {
	return r.RawConn.Read(func(fd uintptr) bool { return !socket.HungUpFD(fd) || check(fd) })
}
