package socket

import (
	"context"
	"net"
	"syscall"
)

// ListenTCP listens on an address that may overlap those of the replaced sockets, as :80 and 127.0.0.1:80 do. Both sockets are
// then open until the caller closes one, so no client is refused. Any other socket still makes the address "already in use".
func ListenTCP(config net.ListenConfig, address string, replaced ...syscall.Conn) (*net.TCPListener, error) {
	return bindBeside(replaced, config, address, func(config net.ListenConfig) (*net.TCPListener, error) {
		ln, err := config.Listen(context.Background(), "tcp", address)
		if err != nil {
			return nil, err
		}
		return ln.(*net.TCPListener), nil
	})
}

// ListenPlain is ListenTCP with the defaults of package net.
func ListenPlain(address string, replaced ...syscall.Conn) (net.Listener, error) {
	ln, err := ListenTCP(net.ListenConfig{}, address, replaced...)
	if err != nil {
		return nil, err
	}
	return ln, nil
}

// ListenUDP is ListenTCP for UDP. While both sockets are open, the one with the more specific address gets its packets.
func ListenUDP(address string, replaced ...syscall.Conn) (*net.UDPConn, error) {
	return bindBeside(replaced, net.ListenConfig{}, address, func(config net.ListenConfig) (*net.UDPConn, error) {
		c, err := config.ListenPacket(context.Background(), "udp", address)
		if err != nil {
			return nil, err
		}
		return c.(*net.UDPConn), nil
	})
}
