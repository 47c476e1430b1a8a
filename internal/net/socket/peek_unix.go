//go:build unix && (!linux || portable)

package socket

import (
	"errors"
	"syscall"
)

// Peek looks at a socket without reading from it.
func Peek(fd uintptr) State {
	var b [1]byte
	for {
		n, _, err := syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return Empty
		case n > 0:
			return Readable
		}
		return Ended
	}
}
