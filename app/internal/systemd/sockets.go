package systemd

import (
	"net"
	"os"
	"slices"
	"sync"

	"github.com/coreos/go-systemd/v22/activation"
)

// Sockets are the TCP sockets that systemd has opened for this process. They stay open while the process restarts, so clients
// wait instead of being refused. The zero value has none. It is safe for concurrent use.
type Sockets struct {
	mu  sync.Mutex
	all []*socket
}

type socket struct {
	file    *os.File
	address *net.TCPAddr
	open    int // listeners that accept from it
}

// Inherit takes the sockets that systemd has passed. It ignores any that isn't TCP. Only a process's first call finds them.
func Inherit() *Sockets { return socketsOf(activation.Files(true)) }

func socketsOf(files []*os.File) *Sockets {
	s := new(Sockets)
	for _, file := range files {
		ln, err := net.FileListener(file)
		if err != nil {
			continue
		}
		if address, isTCP := ln.Addr().(*net.TCPAddr); isTCP {
			s.all = append(s.all, &socket{file: file, address: address})
		}
		_ = ln.Close() // a copy
	}
	return s
}

// Listen returns a listener on the inherited socket for a host:port, or else what open returns. Closing the listener leaves
// an inherited socket open. A nil Sockets has none.
func (s *Sockets) Listen(address string, open func(address string) (net.Listener, error)) (net.Listener, error) {
	inherited := s.find(address)
	if inherited == nil {
		return open(address)
	}
	ln, err := net.FileListener(inherited.file)
	if err != nil {
		return nil, err
	}
	s.count(inherited, 1)
	return &listener{Listener: ln, release: sync.OnceFunc(func() { s.count(inherited, -1) })}, nil
}

// Has reports whether a host:port is inherited.
func (s *Sockets) Has(address string) bool { return s.find(address) != nil }

func (s *Sockets) find(address string) *socket {
	if s == nil || len(s.all) == 0 {
		return nil
	}
	want, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil
	}
	everywhere := func(ip net.IP) bool { return ip == nil || ip.IsUnspecified() }
	i := slices.IndexFunc(s.all, func(has *socket) bool {
		sameHost := has.address.IP.Equal(want.IP) || everywhere(has.address.IP) && everywhere(want.IP)
		return sameHost && has.address.Port == want.Port
	})
	if i < 0 {
		return nil
	}
	return s.all[i]
}

func (s *Sockets) count(inherited *socket, delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	inherited.open += delta
}

// Unused returns the addresses of the sockets that nothing accepts from. Their clients wait in vain.
func (s *Sockets) Unused() (addresses []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, inherited := range s.all {
		if inherited.open == 0 {
			addresses = append(addresses, inherited.address.String())
		}
	}
	return addresses
}

type listener struct {
	net.Listener
	release func()
}

func (l *listener) Close() error {
	l.release()
	return l.Listener.Close()
}
