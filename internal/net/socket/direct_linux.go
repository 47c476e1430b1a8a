//go:build !portable

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Direct says whether Recv, the functions that send, Splice and Disconnect may be called.
const Direct = true

// Recv reads what the socket has into p, which must not be empty. It returns 0 at the end of the stream, EAGAIN if there is nothing yet.
func Recv(fd uintptr, p []byte, flags int) (int, syscall.Errno) {
	for {
		n, _, err := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), uintptr(flags), 0, 0)
		if err == 0 {
			return int(n), 0
		}
		if err != syscall.EINTR {
			return 0, err
		}
	}
}

// Send writes as much of p as fits, or returns EAGAIN. A closed peer causes EPIPE without a signal.
func Send(fd uintptr, p []byte) (int, syscall.Errno) { return send(fd, p, syscall.MSG_NOSIGNAL) }

// SendLast is Send, and ends the sending side if all of p fits. Its last bytes and the end then share a packet.
func SendLast(fd uintptr, p []byte) int {
	n, _ := send(fd, p, syscall.MSG_NOSIGNAL|syscall.MSG_MORE)
	if n == len(p) {
		_, _, _ = syscall.RawSyscall(syscall.SYS_SHUTDOWN, fd, syscall.SHUT_WR, 0) // it fails only if the peer has gone
	}
	return n
}

func send(fd uintptr, p []byte, flags uintptr) (int, syscall.Errno) {
	for {
		n, _, err := syscall.RawSyscall6(syscall.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0)
		if err == 0 {
			return int(n), 0
		}
		if err != syscall.EINTR {
			return 0, err
		}
	}
}

// SendPair is Send for a followed by b, which saves joining a head and a large body. Either may be empty.
func SendPair(fd uintptr, a, b []byte) (int, syscall.Errno) {
	switch {
	case len(b) == 0:
		return Send(fd, a)
	case len(a) == 0:
		return Send(fd, b)
	}
	parts := [2]syscall.Iovec{{Base: &a[0]}, {Base: &b[0]}}
	parts[0].SetLen(len(a))
	parts[1].SetLen(len(b))
	message := syscall.Msghdr{Iov: &parts[0], Iovlen: 2}
	for {
		n, _, err := syscall.RawSyscall(syscall.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&message)), syscall.MSG_NOSIGNAL)
		if err == 0 {
			return int(n), 0
		}
		if err != syscall.EINTR {
			return 0, err
		}
	}
}

// Peek looks at a socket without reading from it.
func Peek(fd uintptr) State {
	var b [1]byte
	switch n, err := Recv(fd, b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT); {
	case err == syscall.EAGAIN:
		return Empty
	case n > 0:
		return Readable
	}
	return Ended
}

// FindEmpty is Peek for up to [MaxAtOnce] sockets in one call. Bit i of the result is set if socket i is certainly Empty.
func FindEmpty(fds []uintptr) (empty uint) {
	var asked [MaxAtOnce]unix.PollFd
	for i, fd := range fds {
		asked[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
	}
	var noWait unix.Timespec
	_, _, err := syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&asked)), uintptr(len(fds)), uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	if err != 0 {
		return 0
	}
	for i := range fds {
		if asked[i].Revents == 0 {
			empty |= 1 << i
		}
	}
	return empty
}

// Disconnect ends a TCP connection and wakes its reader and writer, but leaves the descriptor open. With reset, unsent bytes are
// dropped and the peer sees an error.
func Disconnect(fd uintptr, reset bool) {
	if reset {
		nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC} // see connect(2)
		if _, _, err := syscall.Syscall(unix.SYS_CONNECT, fd, uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere)); err == 0 {
			return
		}
	}
	_ = unix.Shutdown(int(fd), unix.SHUT_RDWR) // it has ended already
}
