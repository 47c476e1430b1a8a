//go:build !portable

package system

import "golang.org/x/sys/unix"

// SetUserTimeout makes a TCP socket fail when sent data stays unacknowledged for that long.
func SetUserTimeout(fd uintptr, milliseconds int) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, milliseconds)
}
