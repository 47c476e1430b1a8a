// Package socket is what the request path needs of an operating system beyond package net.
//
// On Linux it reads and writes non-blocking sockets itself, which is cheaper than read(2) and write(2) with their file layer
// (ADR 005). Those calls cannot block, so they bypass the scheduler too. The caller waits through its syscall.RawConn.
// On other systems, and on Linux with the build tag portable, [Direct] is false, and callers use their net.Conn.
package socket

import (
	"net"
	"net/netip"
	"syscall"
)

// TCP is a *net.TCPConn, or a connection that [Listen] has accepted.
type TCP interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
	// SetLinger takes only 0, after which Close resets the connection.
	SetLinger(seconds int) error
}

// addressed is a connection that knows its addresses without allocating.
type addressed interface {
	addresses() (remote, local netip.AddrPort)
}

// Addresses returns the addresses of a connection. They are invalid unless it uses TCP.
func Addresses(c net.Conn) (remote, local netip.AddrPort) {
	if a, ok := c.(addressed); ok {
		return a.addresses()
	}
	from, _ := c.RemoteAddr().(*net.TCPAddr)
	to, _ := c.LocalAddr().(*net.TCPAddr)
	return from.AddrPort(), to.AddrPort()
}

// State is what a read would find.
type State uint8

// The states of a socket.
const (
	Empty    State = iota // the read would wait
	Readable              // it would return bytes
	Ended                 // the peer has closed its side, or the connection is broken
)

// MaxAtOnce is how many sockets FindEmpty takes.
const MaxAtOnce = 16

// HungUp reports whether the peer has closed its side, even if bytes are waiting, such as TLS's close_notify.
func HungUp(c syscall.Conn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	ended := false
	err = raw.Control(func(fd uintptr) { ended = HungUpFD(fd) })
	return ended || err != nil
}

// WasReset reports whether a connection is broken or closed. Unlike HungUp, it is false if the peer has only finished sending.
func WasReset(raw syscall.RawConn) bool {
	wasReset := false
	err := raw.Control(func(fd uintptr) { wasReset = wasResetFD(fd) })
	return wasReset || err != nil
}

// Set waits for many sockets with one goroutine.
type Set interface {
	// Add has Wait report a socket once, as soon as it is readable or has ended.
	Add(fd uintptr) error
	// Remove undoes Add. The socket must still be open.
	Remove(fd uintptr)
	// Wait appends the sockets that have become ready. It returns none after Close. One goroutine may call it at a time.
	Wait(ready []uintptr) []uintptr
	// Close ends Wait. Add and Remove must not follow.
	Close()
}

// Round waits for Go's poller to go round once. It belongs to one goroutine at a time.
type Round interface {
	// Wait returns when the poller has reported the sockets that were ready before the call.
	Wait()
}
