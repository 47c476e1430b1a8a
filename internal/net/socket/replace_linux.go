package socket

import (
	"errors"
	"net"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// bindBeside calls bind, and calls it again if one of the replaced sockets may be in the way. Linux lets addresses overlap if both
// sockets have SO_REUSEPORT. They have it only during that call, so that a second gateway can't take the same port.
// But the kernel remembers the flag while the port is in use: a process of the same user that sets it too can still bind there.
func bindBeside[S syscall.Conn](
	replaced []syscall.Conn, config net.ListenConfig, address string, bind func(net.ListenConfig) (S, error),
) (S, error) {
	opened, err := bind(config)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return opened, err
	}
	_, port, _ := net.SplitHostPort(address) // bind has parsed it.
	isShared := false
	for _, old := range replaced {
		if raw, err := old.SyscallConn(); err == nil && portOf(raw) == port {
			isShared = true
			reusePort(raw, 1)
			defer reusePort(raw, 0)
		}
	}
	if !isShared {
		return opened, err
	}
	configure := config.Control
	config.Control = func(network, address string, raw syscall.RawConn) error {
		reusePort(raw, 1)
		if configure == nil {
			return nil
		}
		return configure(network, address, raw)
	}
	if opened, err = bind(config); err != nil {
		return opened, err
	}
	raw, _ := opened.SyscallConn() // It fails only for a nil socket.
	reusePort(raw, 0)
	return opened, nil
}

// reusePort sets SO_REUSEPORT. If it can't, the bind reports that the address is in use.
func reusePort(raw syscall.RawConn, value int) {
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, value) })
}

// portOf returns a socket's port, or "" if it is closed.
func portOf(raw syscall.RawConn) (port string) {
	_ = raw.Control(func(fd uintptr) {
		switch address, _ := unix.Getsockname(int(fd)); address := address.(type) {
		case *unix.SockaddrInet4:
			port = strconv.Itoa(address.Port)
		case *unix.SockaddrInet6:
			port = strconv.Itoa(address.Port)
		}
	})
	return port
}
