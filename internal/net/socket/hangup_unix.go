//go:build unix

package socket

import "golang.org/x/sys/unix"

// HungUpFD is HungUp for a descriptor.
func HungUpFD(fd uintptr) bool {
	asked := []unix.PollFd{{Fd: int32(fd), Events: hangUpEvent}}
	n, err := unix.Poll(asked, 0)
	return err == nil && n > 0 && asked[0].Revents&(hangUpEvent|unix.POLLHUP|unix.POLLERR) != 0
}

// wasResetFD is WasReset for a descriptor.
func wasResetFD(fd uintptr) bool {
	const failed = (unix.POLLHUP | unix.POLLERR) &^ hangUpEvent
	asked := []unix.PollFd{{Fd: int32(fd)}}
	n, err := unix.Poll(asked, 0)
	return err == nil && n > 0 && asked[0].Revents&failed != 0
}
