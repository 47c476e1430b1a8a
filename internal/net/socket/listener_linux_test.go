//go:build !portable

package socket

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestAcceptIsDeferredOnlyWhileBusy(t *testing.T) {
	ln, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	l := ln.(*listener)
	for _, lastHour := range []int{2 * 3600 * manyPerSecond, 0} { // The second client is accepted although it sends nothing.
		l.rate.since = time.Now().Add(-time.Hour)
		l.rate.count = lastHour
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		client.Close()
		server.Close()
		var seconds int
		control(l.file, func(fd uintptr) { seconds, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT) })
		if err != nil || (seconds > 0) != (lastHour > 0) {
			t.Errorf("after %d connections, TCP_DEFER_ACCEPT is %d, %v", lastHour, seconds, err)
		}
	}
}

func TestCloseResetsNoDeferredConnection(t *testing.T) {
	ln, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln.(*listener).deferAccept(true)
	silent, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	go ln.Close()
	server, err := ln.Accept()
	if err != nil {
		t.Fatalf("the client that had connected is lost: %v", err)
	}
	server.Close()
}

func TestListenOnLeavesTheSocketOpen(t *testing.T) {
	original, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer original.Close()
	file, err := original.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	ln, err := ListenOn(file)
	if err != nil {
		t.Fatal(err)
	}
	ln.(*listener).deferAccept(true)
	ln.Close()
	for option, want := range map[int]int{unix.TCP_NODELAY: 1, unix.TCP_DEFER_ACCEPT: 0} {
		var got int
		control(file, func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, option) })
		if got != want || err != nil {
			t.Errorf("option %d is %d, %v; want %d", option, got, err, want)
		}
	}
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatalf("the socket was closed: %v", err)
	}
	client.Close()
}
