package socket

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

// The events of WSAPoll.
const (
	pollError    = 0x0001
	pollHangUp   = 0x0002
	pollInvalid  = 0x0004
	pollReadable = 0x0100
)

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// poll returns the events of a socket without waiting. Go's sockets are blocking ones here, so a read can't be tried.
func poll(fd uintptr) int16 {
	asked := struct {
		socket           uintptr
		events, happened int16
	}{socket: fd, events: pollReadable}
	_, _, _ = wsaPoll.Call(uintptr(unsafe.Pointer(&asked)), 1, 0) // a failure leaves no events
	return asked.happened
}

// Peek looks at a socket without reading from it.
func Peek(fd uintptr) State {
	switch happened := poll(fd); {
	case happened&(pollError|pollHangUp|pollInvalid) != 0:
		return Ended
	case happened&pollReadable != 0:
		return Readable
	}
	return Empty
}

// HungUpFD is HungUp for a descriptor.
func HungUpFD(fd uintptr) bool { return Peek(fd) == Ended }

// wasResetFD is WasReset for a descriptor.
func wasResetFD(fd uintptr) bool { return poll(fd)&(pollError|pollInvalid) != 0 }
