//go:build !portable

package socket

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// pipeBytes gives a pipe 64 slots. A socket fills each with one fragment of a packet, however short.
const pipeBytes = 256 << 10

// pipe is a pipe's two descriptors: for reading and for writing.
type pipe [2]int

// sparePipes are empty. Splice never waits while it has one, so few are in use at once.
var sparePipes = make(chan pipe, 16)

func acquirePipe() (p pipe, ok bool) {
	select {
	case p = <-sparePipes:
		return p, true
	default:
	}
	if unix.Pipe2(p[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return p, false
	}
	_, _ = unix.FcntlInt(uintptr(p[1]), unix.F_SETPIPE_SZ, pipeBytes) // a small pipe works too
	return p, true
}

func (p pipe) release() {
	select {
	case sparePipes <- p:
	default:
		_ = unix.Close(p[0]) // nothing is in it
		_ = unix.Close(p[1])
	}
}

// Splice moves up to n bytes that have arrived at one socket to another, without copying them and without waiting. What the second
// socket doesn't take is copied into the buffer that spill returns, which must hold n bytes. A failed socket moves nothing, and its
// next ordinary call says why.
func Splice(from, to uintptr, n int, spill func() []byte) (sent, spilled int) {
	p, ok := acquirePipe()
	if !ok {
		return 0, 0
	}
	taken := splice(from, uintptr(p[1]), n)
	if taken > 0 {
		sent = splice(uintptr(p[0]), to, taken)
	}
	if sent < taken {
		spilled, _ = unix.Read(p[0], spill()) // it never waits, so nothing interrupts it
	}
	if sent+spilled != taken {
		panic("BUG: a pipe still contains unread bytes") // and is not used again
	}
	p.release()
	return sent, spilled
}

func splice(from, to uintptr, n int) int {
	for {
		moved, _, err := syscall.RawSyscall6(unix.SYS_SPLICE, from, 0, to, 0, uintptr(n), unix.SPLICE_F_NONBLOCK)
		if err == 0 {
			return int(moved)
		}
		if err != syscall.EINTR {
			return 0
		}
	}
}
