//go:build unix && !linux && !freebsd

package socket

import "golang.org/x/sys/unix"

// hangUpEvent is how macOS reports a half-close.
const hangUpEvent = unix.POLLHUP
