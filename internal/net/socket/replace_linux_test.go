package socket

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

type boundSocket interface {
	syscall.Conn
	io.Closer
}

func TestOnlyAReplacedSocketSharesItsPort(t *testing.T) {
	for network, listen := range map[string]func(string, ...syscall.Conn) (boundSocket, error){
		"tcp": func(address string, replaced ...syscall.Conn) (boundSocket, error) {
			return ListenTCP(net.ListenConfig{}, address, replaced...)
		},
		"udp": func(address string, replaced ...syscall.Conn) (boundSocket, error) {
			return ListenUDP(address, replaced...)
		},
	} {
		t.Run(network, func(t *testing.T) {
			open := func(address string, replaced ...syscall.Conn) (boundSocket, syscall.RawConn) {
				s, err := listen(address, replaced...)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { s.Close() })
				raw, _ := s.SyscallConn()
				return s, raw
			}
			old, oldRaw := open("127.0.0.1:0")
			other, _ := open("127.0.0.1:0")
			address := "127.0.0.1:" + portOf(oldRaw)
			if _, err := listen(address, other); !errors.Is(err, syscall.EADDRINUSE) {
				t.Errorf("in place of another socket: %v, want EADDRINUSE", err)
			}

			_, newRaw := open(address, other, old)
			for _, raw := range []syscall.RawConn{oldRaw, newRaw} {
				raw.Control(func(fd uintptr) {
					if on, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT); on != 0 || err != nil {
						t.Errorf("SO_REUSEPORT is %d (%v) after the move, want 0", on, err)
					}
				})
			}
			old.Close()
			if _, err := listen(address); !errors.Is(err, syscall.EADDRINUSE) {
				t.Errorf("after the move: %v, want EADDRINUSE", err)
			}
		})
	}
}
