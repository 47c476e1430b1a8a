//go:build !portable

package socket

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The keep-alive probes of clients' connections, as package net sets them.
const (
	keepAliveSeconds = 15
	keepAliveProbes  = 9
)

// Listen listens for TCP connections. They inherit the listener's settings, which saves five system calls for each.
// They implement [TCP], but are not of package net. See [ListenTCP] for replaced.
func Listen(address string, replaced ...syscall.Conn) (net.Listener, error) {
	config := net.ListenConfig{KeepAlive: -1, Control: func(_, _ string, raw syscall.RawConn) error { return configure(raw) }}
	config.SetMultipathTCP(false) // older kernels refuse these settings for it
	ln, err := ListenTCP(config, address, replaced...)
	if err != nil {
		return nil, err
	}
	l, err := takeOver(ln)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// ListenOn is Listen for a listening TCP socket that outlives the listener. Close leaves file open, and doesn't wait.
func ListenOn(file *os.File) (net.Listener, error) {
	ln, err := net.FileListener(file)
	if err != nil {
		return nil, err
	}
	l, err := takeOver(ln.(*net.TCPListener))
	if err != nil {
		return nil, err
	}
	l.shared = true
	l.deferAccept(false) // A process that was killed may have left it on.
	if err := configure(l.raw); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// configure gives a listening socket the settings that its connections inherit.
func configure(raw syscall.RawConn) error {
	var refused error
	err := raw.Control(func(fd uintptr) {
		refused = errors.Join(
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1),
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepAliveSeconds),
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, keepAliveSeconds),
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveProbes),
		)
	})
	return errors.Join(err, refused)
}

// AckNow acknowledges what has arrived at once. A peer with Nagle's algorithm waits for that before it sends more.
func AckNow(c syscall.Conn) {
	control(c, func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) // then the ACK comes as late as usual
	})
}

// BytesAcked returns how many bytes the peer has acknowledged, or 0 if the system doesn't say.
func BytesAcked(c syscall.Conn) (n int64) {
	control(c, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = int64(info.Bytes_acked)
		}
	})
	return n
}

// control runs f unless c is closed.
func control(c syscall.Conn, f func(fd uintptr)) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(f)
	}
}
