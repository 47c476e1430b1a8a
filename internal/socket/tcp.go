package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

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
