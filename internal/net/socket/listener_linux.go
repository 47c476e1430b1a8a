//go:build !portable

package socket

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// listener accepts connections with one system call, or with two on a wildcard address. Package net needs four.
type listener struct {
	file    *os.File
	raw     syscall.RawConn
	address *net.TCPAddr
	shared  bool // The socket stays open after Close, and keeps its deferred connections.

	switching          sync.Mutex // It guards the next two fields.
	deferring, closing bool

	mu   sync.Mutex // The Accept that waits for the poller holds it. It guards the following fields.
	last attempt
	try  func(fd uintptr) bool // This is last.run, bound once.
	rate acceptRate
}

// attempt is the result of accept4.
type attempt struct {
	accepted uintptr
	errno    syscall.Errno
	peer     rawAddress
}

// takeOver returns a listener on the socket of ln, and closes ln.
func takeOver(ln *net.TCPListener) (*listener, error) {
	file, err := ln.File()
	if err = errors.Join(err, ln.Close()); err != nil {
		return nil, err
	}
	l := &listener{file: file, address: ln.Addr().(*net.TCPAddr)}
	l.raw, _ = file.SyscallConn() // It fails only for a nil file.
	l.try = l.last.run
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) SyscallConn() (syscall.RawConn, error) { return l.raw, nil }

// deferredFor is how long the kernel may keep a deferred connection, with some slack.
const deferredFor = 1500 * time.Millisecond

// Close first lets Accept take the deferred connections, which would otherwise be reset. So it can block for deferredFor.
func (l *listener) Close() error {
	l.switching.Lock()
	l.closing = true
	wasDeferring := l.deferring
	l.switching.Unlock()
	if wasDeferring {
		l.deferAccept(false)
	}
	if wasDeferring && !l.shared {
		<-time.After(deferredFor)
	}
	return l.file.Close()
}

// Accept runs in parallel while connections are queued. Otherwise only one caller waits for the poller, so a new connection
// doesn't wake them all.
func (l *listener) Accept() (net.Conn, error) {
	if !l.mu.TryLock() {
		var a attempt
		if l.raw.Control(func(fd uintptr) { a.run(fd) }) == nil && a.errno != syscall.EAGAIN {
			return l.connOf(&a)
		}
		l.mu.Lock()
	}
	defer l.mu.Unlock()
	if l.raw.Read(l.try) != nil {
		return nil, net.ErrClosed // The file has no deadline.
	}
	if l.last.errno == 0 && l.rate.note(time.Now()) {
		l.deferAccept(l.rate.isHigh)
	}
	return l.connOf(&l.last)
}

func (l *listener) connOf(a *attempt) (net.Conn, error) {
	if a.errno != 0 {
		return nil, os.NewSyscallError("accept4", a.errno)
	}
	c := &lazyConn{fd: a.accepted, remote: a.peer.addrPort(), local: l.address.AddrPort()}
	if l.address.IP.IsUnspecified() {
		var own rawAddress
		if _, errno := own.fill(unix.SYS_GETSOCKNAME, c.fd, 0); errno == 0 {
			c.local = own.addrPort()
		}
	}
	return c, nil
}

// deferAccept has the kernel keep new connections until their first bytes arrive, for about a second at most. They then need no
// poller. It is for busy times only, because it delays Close.
func (l *listener) deferAccept(on bool) {
	l.switching.Lock()
	defer l.switching.Unlock()
	l.deferring = on && !l.closing
	seconds := 0
	if l.deferring {
		seconds = 1
	}
	control(l.file, func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, seconds) // It only saves time.
	})
}

// manyPerSecond is the rate of new connections at which a listener is busy.
const manyPerSecond = 500

// acceptRate tells whether a listener was busy in the last second.
type acceptRate struct {
	since  time.Time
	count  int
	isHigh bool
}

// note counts a connection, and reports whether isHigh has changed.
func (r *acceptRate) note(now time.Time) bool {
	r.count++
	seconds := now.Sub(r.since).Seconds()
	if seconds < 1 {
		return false
	}
	wasHigh := r.isHigh
	*r = acceptRate{since: now, isHigh: float64(r.count) >= manyPerSecond*seconds}
	return r.isHigh != wasHigh
}

// run returns false to wait for a connection.
func (a *attempt) run(fd uintptr) bool {
	for {
		a.accepted, a.errno = a.peer.fill(unix.SYS_ACCEPT4, fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		if a.errno != syscall.EINTR && a.errno != syscall.ECONNABORTED {
			return a.errno != syscall.EAGAIN
		}
	}
}

// rawAddress holds a sockaddr_in or a sockaddr_in6.
type rawAddress [unix.SizeofSockaddrInet6]byte

// fill makes a system call that takes a socket, and returns an address. ADR 005 says what the direct call saves.
func (a *rawAddress) fill(call, fd, flags uintptr) (uintptr, syscall.Errno) {
	size := uint32(len(a))
	result, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(a)), uintptr(unsafe.Pointer(&size)), flags, 0, 0)
	return result, errno
}

func (a *rawAddress) addrPort() netip.AddrPort {
	port := binary.BigEndian.Uint16(a[2:])
	if binary.NativeEndian.Uint16(a[:]) == unix.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(a[4:8])), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(a[8:24])), port)
}
