//go:build !portable

package socket

import (
	"cmp"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// lazyConn is a [TCP] connection that registers with Go's poller only when it may have to wait. A connection that carries one
// request usually never does. The collector doesn't close it.
type lazyConn struct {
	fd            uintptr
	remote, local netip.AddrPort
	registered    atomic.Bool // file and raw are set, and file owns fd.
	closed        atomic.Bool
	file          *os.File
	raw           syscall.RawConn

	mu              sync.Mutex
	borrowers       int       // These callbacks use fd without the file. The last one completes a Close.
	readBy, writeBy time.Time // These deadlines wait for the file.
}

// register makes file and raw usable.
func (c *lazyConn) register() error {
	if c.registered.Load() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Load() {
		return net.ErrClosed
	}
	if c.file != nil {
		return nil
	}
	defer c.registered.Store(true)
	c.file = os.NewFile(c.fd, "socket")
	c.raw, _ = c.file.SyscallConn() // It fails only for a nil file.
	return cmp.Or(c.file.SetReadDeadline(c.readBy), c.file.SetWriteDeadline(c.writeBy))
}

// borrow keeps fd open until giveBack. It reports false if the caller must use the file, or would get an error from it.
func (c *lazyConn) borrow() bool {
	if c.registered.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	hasExpired := !c.readBy.IsZero() && time.Until(c.readBy) <= 0
	if c.closed.Load() || hasExpired {
		return false
	}
	c.borrowers++
	return true
}

func (c *lazyConn) giveBack() {
	c.mu.Lock()
	c.borrowers--
	isLast := c.borrowers == 0 && c.closed.Load()
	c.mu.Unlock()
	if isLast {
		_ = c.closeSocket() // Close has already returned.
	}
}

func (c *lazyConn) Close() error {
	c.mu.Lock()
	wasClosed := c.closed.Swap(true)
	isBorrowed := c.borrowers > 0
	c.mu.Unlock()
	switch {
	case wasClosed:
		return net.ErrClosed
	case !isBorrowed:
		return c.closeSocket()
	case c.file != nil:
		_ = c.file.SetDeadline(time.Unix(1, 0)) // This ends all waits. It fails if the last borrower was faster.
	}
	return nil
}

func (c *lazyConn) closeSocket() error {
	if c.file != nil {
		return c.file.Close()
	}
	if _, _, errno := syscall.RawSyscall(unix.SYS_CLOSE, c.fd, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// netError returns an error of the file as package net would. Package crypto/tls resumes a read only after such a timeout.
func (c *lazyConn) netError(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	if ofFile, ok := errors.AsType[*os.PathError](err); ok {
		err = ofFile.Err
	}
	if c.closed.Load() {
		err = net.ErrClosed
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (c *lazyConn) Read(p []byte) (n int, err error) {
	if err = c.register(); err == nil {
		n, err = c.file.Read(p)
	}
	return n, c.netError("read", err)
}

func (c *lazyConn) Write(p []byte) (n int, err error) {
	if err = c.register(); err == nil {
		n, err = c.file.Write(p)
	}
	return n, c.netError("write", err)
}

func (c *lazyConn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *lazyConn) SetReadDeadline(t time.Time) error {
	return c.setDeadline(t, &c.readBy, (*os.File).SetReadDeadline)
}

func (c *lazyConn) SetWriteDeadline(t time.Time) error {
	return c.setDeadline(t, &c.writeBy, (*os.File).SetWriteDeadline)
}

func (c *lazyConn) setDeadline(t time.Time, pending *time.Time, set func(*os.File, time.Time) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed.Load():
		return net.ErrClosed
	case c.file != nil:
		return set(c.file, t)
	}
	*pending = t
	return nil
}

func (c *lazyConn) CloseWrite() error {
	return c.call(func(fd int) error { return unix.Shutdown(fd, unix.SHUT_WR) })
}

func (c *lazyConn) SetLinger(seconds int) error {
	if seconds != 0 { // closeSocket must not block.
		return errors.ErrUnsupported
	}
	return c.call(func(fd int) error {
		return unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	})
}

func (c *lazyConn) call(f func(fd int) error) (failure error) {
	err := lazyRawConn{c}.Control(func(fd uintptr) { failure = f(int(fd)) })
	return cmp.Or(err, failure)
}

func (c *lazyConn) addresses() (remote, local netip.AddrPort) { return c.remote, c.local }

func (c *lazyConn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

func (c *lazyConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *lazyConn) SyscallConn() (syscall.RawConn, error) { return lazyRawConn{c}, nil }

// lazyRawConn is the syscall.RawConn of a lazyConn. Only one goroutine at a time may call Read.
type lazyRawConn struct{ c *lazyConn }

// tryUnregistered reports whether f has finished without the poller.
func (r lazyRawConn) tryUnregistered(f func(fd uintptr) bool) bool {
	if !r.c.borrow() {
		return false
	}
	defer r.c.giveBack()
	return f(r.c.fd)
}

func (r lazyRawConn) Control(f func(fd uintptr)) error {
	if r.c.borrow() {
		defer r.c.giveBack()
		f(r.c.fd)
		return nil
	}
	if err := r.c.register(); err != nil {
		return err
	}
	return r.c.netError("raw-control", r.c.raw.Control(f))
}

func (r lazyRawConn) Read(f func(fd uintptr) bool) error {
	if r.tryUnregistered(f) {
		return nil
	}
	if err := r.c.register(); err != nil {
		return err
	}
	return r.c.netError("raw-read", r.c.raw.Read(f))
}

func (r lazyRawConn) Write(f func(fd uintptr) bool) error {
	if err := r.c.register(); err != nil {
		return err
	}
	return r.c.netError("raw-write", r.c.raw.Write(f))
}
