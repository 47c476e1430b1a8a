package peeruser

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// connect returns both ends of a connection to host, from a listener on the same host.
func connect(t *testing.T, host string) (client, server *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
	if err != nil {
		t.Skipf("this machine can't listen on %s: %v", host, err)
	}
	defer ln.Close()
	client, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	server, err = ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

// eachFinder runs test with both ways to find a socket, over IPv4 and IPv6.
func eachFinder(t *testing.T, test func(t *testing.T, find finder, client, server *net.TCPConn)) {
	for name, find := range map[string]finder{"diag": findByDiag, "proc": findInProc} {
		for _, host := range []string{"127.0.0.1", "127.0.0.2", "::1"} {
			t.Run(name+" "+host, func(t *testing.T) {
				client, server := connect(t, host)
				if _, err := findByDiag(addressOf(server.LocalAddr()), addressOf(server.RemoteAddr())); err != nil && name == "diag" {
					t.Skipf("this kernel has no sock_diag: %v", err)
				}
				test(t, find, client, server)
			})
		}
	}
}

func TestOwner(t *testing.T) {
	eachFinder(t, func(t *testing.T, find finder, client, server *net.TCPConn) {
		if uid, err := ownerOf(server, find); err != nil || uid != os.Geteuid() {
			t.Errorf("got user %d and error %v, want user %d", uid, err, os.Geteuid())
		}
		client.CloseWrite()
		if uid, err := ownerOf(server, find); err != nil || uid != os.Geteuid() {
			t.Errorf("after the client finished sending: got user %d and error %v, want user %d", uid, err, os.Geteuid())
		}
	})
}

// The kernel reports a closed socket as root's.
func TestClosedSocketHasNoOwner(t *testing.T) {
	client, server := connect(t, "127.0.0.1")
	for _, s := range []socket{{state: unix.BPF_TCP_FIN_WAIT2}, {state: unix.BPF_TCP_LISTEN, inode: 1}} {
		found := func(_, _ netip.AddrPort) (socket, error) { return s, nil }
		if uid, err := ownerOf(server, found); !errors.Is(err, errClosed) {
			t.Errorf("%+v: got user %d and error %v, want %v", s, uid, err, errClosed)
		}
	}
	client.Close()
	if uid, err := Of(server); err == nil {
		t.Errorf("after the client closed its socket: got user %d, want an error", uid)
	}
}

type wrapped struct{ net.Conn }

func (w wrapped) NetConn() net.Conn { return w.Conn }

func TestWrappedConnection(t *testing.T) {
	_, server := connect(t, "127.0.0.1")
	if uid, err := Of(wrapped{wrapped{server}}); err != nil || uid != os.Geteuid() {
		t.Errorf("got user %d and error %v, want user %d", uid, err, os.Geteuid())
	}
}

// Java connects to an IPv4 address through an IPv6 socket.
func TestDualStackClient(t *testing.T) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	}
	defer unix.Close(fd)
	address := addressOf(ln.Addr())
	if err := unix.Connect(fd, &unix.SockaddrInet6{Addr: address.Addr().As16(), Port: int(address.Port())}); err != nil {
		t.Fatal(err)
	}
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for name, find := range map[string]finder{"default": find, "proc": findInProc} {
		if uid, err := ownerOf(server, find); err != nil || uid != os.Geteuid() {
			t.Errorf("%s: got user %d and error %v, want user %d", name, uid, err, os.Geteuid())
		}
	}
}
