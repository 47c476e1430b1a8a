//go:build unix && (!linux || portable)

package system

import (
	"runtime"
	"syscall"
)

// userTimeoutOptions are the counterparts of Linux's TCP_USER_TIMEOUT. They take seconds.
var userTimeoutOptions = map[string]int{
	"darwin":  0x80, // TCP_RXT_CONNDROPTIME
	"freebsd": 68,   // TCP_MAXUNACKTIME, since FreeBSD 14
}

// SetUserTimeout makes a TCP socket fail when sent data stays unacknowledged for that long, rounded up to seconds. A system
// without such an option keeps its own timeout.
func SetUserTimeout(fd uintptr, milliseconds int) error {
	if option, known := userTimeoutOptions[runtime.GOOS]; known {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, (milliseconds+999)/1000) // older versions refuse it
	}
	return nil
}
