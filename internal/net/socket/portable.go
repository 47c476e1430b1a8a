//go:build !linux || portable

package socket

import (
	"net"
	"os"
	"syscall"
)

// Direct says whether Recv, the functions that send, Splice and Disconnect may be called.
const Direct = false

const notDirect = "BUG: a direct call where socket.Direct is false"

// Recv needs Direct.
func Recv(uintptr, []byte, int) (int, syscall.Errno) { panic(notDirect) }

// Send needs Direct.
func Send(uintptr, []byte) (int, syscall.Errno) { panic(notDirect) }

// SendLast needs Direct.
func SendLast(uintptr, []byte) int { panic(notDirect) }

// SendPair needs Direct.
func SendPair(uintptr, []byte, []byte) (int, syscall.Errno) { panic(notDirect) }

// Splice needs Direct.
func Splice(uintptr, uintptr, int, func() []byte) (sent, spilled int) { panic(notDirect) }

// Disconnect needs Direct.
func Disconnect(uintptr, bool) { panic(notDirect) }

// FindEmpty returns 0: here each socket needs a Peek of its own.
func FindEmpty([]uintptr) (empty uint) { return 0 }

// Listen listens for TCP connections. See [ListenTCP] for replaced.
func Listen(address string, replaced ...syscall.Conn) (net.Listener, error) {
	return ListenPlain(address, replaced...)
}

// ListenOn is Listen for a listening TCP socket that outlives the listener. Close leaves file open.
func ListenOn(file *os.File) (net.Listener, error) { return net.FileListener(file) }

// AckNow leaves the time of the next ACK to the system.
func AckNow(syscall.Conn) {}

// BytesAcked returns 0: this system doesn't say how many bytes the peer has acknowledged.
func BytesAcked(syscall.Conn) int64 { return 0 }

// NewSet returns nil: here each idle connection keeps its goroutine.
func NewSet() Set { return nil }

// NewRound returns nil: other pollers promise no order.
func NewRound() Round { return nil }
