package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReportRest asks the kernel to tell RecvRest whether a read has emptied the TCP socket.
func ReportRest(fd uintptr) {
	unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_INQ, 1) //nolint:errcheck // RecvRest then always reports a rest
}

// RecvRest is Recv, and also reports whether another read may find something: more bytes, or the end of the stream.
// A short read alone can't rule out the latter.
func RecvRest(fd uintptr, p []byte) (n int, rest bool, err syscall.Errno) {
	var control struct {
		unix.Cmsghdr
		queued int32 // at least 1 once the peer's FIN has arrived
	}
	iov := unix.Iovec{Base: unsafe.SliceData(p)}
	iov.SetLen(len(p))
	msg := unix.Msghdr{Iov: &iov, Iovlen: 1, Control: (*byte)(unsafe.Pointer(&control))}
	msg.SetControllen(int(unsafe.Sizeof(control)))
	for {
		n, _, err := syscall.RawSyscall(unix.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&msg)), 0)
		if err == 0 {
			return int(n), control.Level != unix.IPPROTO_TCP || control.Type != unix.TCP_CM_INQ || control.queued != 0, 0
		}
		if err != syscall.EINTR {
			return 0, false, err
		}
	}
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
	unix.Shutdown(int(fd), unix.SHUT_RDWR) //nolint:errcheck // it has ended already
}
