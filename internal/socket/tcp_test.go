package socket

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRecvRest(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	peer, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	raw, _ := c.(*net.TCPConn).SyscallConn()
	read := func(what string, event int16, room, want int, wantRest bool) {
		raw.Control(func(fd uintptr) {
			for err := error(unix.EINTR); err == unix.EINTR; {
				_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: event}}, 10_000)
			}
			if n, rest, err := RecvRest(fd, make([]byte, room)); n != want || rest != wantRest || err != 0 {
				t.Errorf("%s: %d bytes, rest %v, %v", what, n, rest, err)
			}
		})
	}
	peer.Write([]byte("a"))
	read("without ReportRest", unix.POLLIN, 9, 1, true)
	raw.Control(ReportRest)
	peer.Write([]byte("bc"))
	read("a part", unix.POLLIN, 1, 1, true)
	read("the last byte", unix.POLLIN, 1, 1, false)
	peer.Write([]byte("d"))
	peer.Close()
	read("before the end of the stream", unix.POLLRDHUP, 9, 1, true)
}
