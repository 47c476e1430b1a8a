package need

import (
	"runtime"
	"syscall"
)

// BlockForks keeps other tests from starting a process until unblock is called. Use it while probing for a free port: a child
// that inherits the listener keeps the port open until it calls exec.
//
// It works only on Linux. On macOS, net.Listen takes the same lock, which could deadlock.
func BlockForks() (unblock func()) {
	if runtime.GOOS != "linux" {
		return func() {}
	}
	syscall.ForkLock.RLock()
	return syscall.ForkLock.RUnlock
}
