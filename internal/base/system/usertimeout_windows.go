package system

import "golang.org/x/sys/windows"

// SetUserTimeout makes a TCP socket fail when sent data stays unacknowledged for that long, rounded up to seconds. A system
// without such an option keeps its own timeout.
func SetUserTimeout(fd uintptr, milliseconds int) error {
	_ = windows.SetsockoptInt(windows.Handle(fd), windows.IPPROTO_TCP, windows.TCP_MAXRT, (milliseconds+999)/1000)
	return nil
}
