//go:build !portable

package socket

import (
	"encoding/binary"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// epoll is a Set that Go's own poller watches.
type epoll struct {
	fd     int
	file   *os.File
	raw    syscall.RawConn
	events [128]unix.EpollEvent
}

// NewSet returns an empty set, or nil without a file descriptor to spare.
func NewSet() Set {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	_ = unix.SetNonblock(fd, true) // it fails only for a closed descriptor
	s := &epoll{fd: fd, file: os.NewFile(uintptr(fd), "idle connections")}
	s.raw, _ = s.file.SyscallConn() // it fails only for a nil file
	return s
}

func (s *epoll) Add(fd uintptr) error {
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(fd)}
	return unix.EpollCtl(s.fd, unix.EPOLL_CTL_ADD, int(fd), &event)
}

func (s *epoll) Remove(fd uintptr) {
	_ = unix.EpollCtl(s.fd, unix.EPOLL_CTL_DEL, int(fd), nil) // it fails only for a socket that is not in the set
}

func (s *epoll) Wait(ready []uintptr) []uintptr {
	n := 0
	_ = s.raw.Read(func(fd uintptr) bool { // it fails after Close
		var err error = unix.EINTR
		for err == unix.EINTR {
			n, err = unix.EpollWait(int(fd), s.events[:], 0)
		}
		return n > 0
	})
	for _, event := range s.events[:max(0, n)] {
		ready = append(ready, uintptr(event.Fd))
	}
	return ready
}

func (s *epoll) Close() {
	_ = s.file.Close() // nothing is buffered
}

// signaller is a Round that sends an event through the poller.
type signaller struct {
	event syscall.RawConn // an eventfd; the collector closes it
	sent  bool
	try   func(fd uintptr) bool // signal, bound once
}

// NewRound returns nil without a file descriptor to spare.
func NewRound() Round {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return nil
	}
	r := new(signaller)
	r.event, _ = os.NewFile(uintptr(fd), "round").SyscallConn() // it fails only for a nil file
	r.try = r.signal
	return r
}

func (r *signaller) Wait() {
	r.sent = false
	_ = r.event.Read(r.try) // then it returns early
}

// signal sends the event, and returns true once the poller has delivered it. Every write is an event, so nobody reads the counter.
func (r *signaller) signal(fd uintptr) bool {
	if r.sent {
		return true
	}
	r.sent = true
	var one [8]byte
	binary.NativeEndian.PutUint64(one[:], 1)
	_, err := unix.Write(int(fd), one[:])
	return err != nil
}
