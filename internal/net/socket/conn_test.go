//go:build linux && !portable

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/nettest"
	"golang.org/x/sys/unix"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func connect(t *testing.T) (accepted *lazyConn, client net.Conn) {
	ln := must(Listen("127.0.0.1:0"))
	defer ln.Close()
	client = must(net.Dial("tcp", ln.Addr().String()))
	accepted = must(ln.Accept()).(*lazyConn)
	t.Cleanup(func() {
		client.Close()
		accepted.Close()
	})
	return accepted, client
}

func TestLazyConnIsANetConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		accepted, client := connect(t)
		return accepted, client, func() { _ = errors.Join(accepted.Close(), client.Close()) }, nil
	})
}

func TestAcceptedAddressesAndOptions(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		if address[0] == '[' && !nettest.SupportsIPv6() {
			continue
		}
		ln := must(Listen(address))
		client := must(net.Dial("tcp", ln.Addr().String()))
		ln.(*listener).address = &net.TCPAddr{IP: net.IPv6unspecified} // Accept then asks for the local address.
		c := must(ln.Accept()).(*lazyConn)
		if c.RemoteAddr().String() != client.LocalAddr().String() || c.LocalAddr().String() != client.RemoteAddr().String() {
			t.Errorf("got %v to %v, want %v to %v", c.RemoteAddr(), c.LocalAddr(), client.LocalAddr(), client.RemoteAddr())
		}
		if must(unix.GetsockoptInt(int(c.fd), unix.IPPROTO_TCP, unix.TCP_NODELAY)) == 0 {
			t.Error("Nagle's algorithm is on")
		}
		must(0, errors.Join(c.Close(), client.Close(), ln.Close()))
		if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a closed listener returns %v", err)
		}
	}
}

func TestConnectionThatNeverWaitsIsNotRegistered(t *testing.T) {
	c, client := connect(t)
	must(0, c.SetReadDeadline(time.Now().Add(time.Hour)))
	must(0, lazyRawConn{c}.Read(func(fd uintptr) bool {
		must(0, c.Close()) // The descriptor must stay ours until we return.
		n, _ := Send(fd, []byte("hello"))
		return n > 0
	}))
	if got := must(io.ReadAll(client)); string(got) != "hello" || c.registered.Load() {
		t.Errorf("the client got %q; registered: %v", got, c.registered.Load())
	}
}

func TestDeadlineThatPassesBeforeTheFirstWait(t *testing.T) {
	c, _ := connect(t)
	err := lazyRawConn{c}.Read(func(uintptr) bool { return c.SetReadDeadline(time.Unix(1, 0)) != nil })
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestCloseEndsAWriteInsideARead(t *testing.T) {
	c, client := connect(t)
	go func() {
		must(client.Read(make([]byte, 1)))
		c.Close()
	}()
	var err error
	must(0, lazyRawConn{c}.Read(func(uintptr) bool {
		for piece := make([]byte, 1<<20); err == nil; {
			_, err = c.Write(piece)
		}
		return true
	}))
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("the write ended with %v", err)
	}
}

func TestCloseWithoutLingerResets(t *testing.T) {
	c, client := connect(t)
	must(0, errors.Join(c.SetLinger(0), c.Close()))
	if _, err := io.ReadAll(client); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client got %v", err)
	}
}

func TestAcceptRate(t *testing.T) {
	var rate acceptRate
	var now time.Time
	for _, row := range []struct {
		connections int
		every       time.Duration
		want        bool
	}{{1000, 10 * time.Millisecond, false}, {3000, time.Millisecond, true}, {1, time.Minute, false}} {
		deferring := rate.isHigh
		for range row.connections {
			now = now.Add(row.every)
			deferring = deferring != rate.note(now)
		}
		if deferring != row.want {
			t.Errorf("%+v: deferring is %v", row, deferring)
		}
	}
}
