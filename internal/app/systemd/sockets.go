package systemd

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"

	ossocket "weir/internal/net/socket"
)

// Sockets are the TCP sockets that systemd holds for this process. They stay open while the process restarts, so clients
// wait instead of being refused. A socket either belongs to a socket unit, or a gateway has opened it and put it into the
// service's file descriptor store. The zero value has none, and stores none. It is safe for concurrent use.
type Sockets struct {
	capacity int // of the file descriptor store; 0 if it isn't used

	mu      sync.Mutex
	all     []*socket
	running bool // between Started and Stopping
}

type socket struct {
	file      *os.File
	address   *net.TCPAddr
	stored    bool // it is in the file descriptor store
	inherited bool // it was open before this process started
	open      int  // listeners that accept from it
}

// storedPrefix begins the names in the file descriptor store. A socket unit passes its sockets under the unit's name.
const storedPrefix = "weir-stored-"

// storedName returns the name of an address in the file descriptor store, which allows no colon.
func storedName(address *net.TCPAddr) string {
	return storedPrefix + strings.ReplaceAll(address.String(), ":", "_")
}

// Inherit takes the sockets that systemd has passed. It ignores any that isn't TCP. Only a process's first call finds them.
// With store, the addresses that Listen opens go into the file descriptor store, if the service has one.
func Inherit(store bool) *Sockets {
	capacity := 0
	if store {
		capacity = storeCapacity()
	}
	return socketsOf(activation.Files(true), capacity)
}

func socketsOf(files []*os.File, capacity int) *Sockets {
	s := &Sockets{capacity: capacity}
	for _, file := range files {
		ln, err := net.FileListener(file)
		if err != nil {
			continue
		}
		if address, isTCP := ln.Addr().(*net.TCPAddr); isTCP {
			stored := strings.HasPrefix(file.Name(), storedPrefix)
			s.all = append(s.all, &socket{file: file, address: address, stored: stored, inherited: true})
		}
		_ = ln.Close() // a copy
	}
	if capacity == 0 {
		s.dropUnusedLocked(anyAddress)
	}
	return s
}

// Opener says how to listen.
type Opener struct {
	Address func(address string, replaced ...syscall.Conn) (net.Listener, error) // for an address that systemd won't hold
	File    func(*os.File) (net.Listener, error)                                 // for a stored socket; closing the listener must leave the file open
}

// Listen listens on a host:port. The result is a [*Listener] if systemd holds the socket. A nil Sockets holds none.
// The address may overlap those of the replaced listeners, which Listen has returned and the caller is about to close.
func (s *Sockets) Listen(address string, opener Opener, replaced ...net.Listener) (net.Listener, error) {
	old := rawSockets(replaced)
	held, err := s.acquire(address, old)
	if err != nil {
		return nil, err
	}
	if held == nil {
		return opener.Address(address, old...)
	}
	open := net.FileListener // It configures each connection, including those that a socket unit has queued already.
	if held.stored {
		open = opener.File
	}
	ln, err := newListener(func() (net.Listener, error) { return open(held.file) }, func() { s.release(held) })
	if err != nil {
		s.release(held)
		return nil, err
	}
	ln.Inherited = held.inherited
	if held.stored {
		ln.stored = held.file
	}
	return ln, nil
}

// rawSockets returns the sockets of listeners. It skips those of a socket unit, which would stay open and keep their clients.
func rawSockets(listeners []net.Listener) (all []syscall.Conn) {
	for _, ln := range listeners {
		switch ln := ln.(type) {
		case *Listener:
			if ln.stored != nil {
				all = append(all, ln.stored)
			}
		case syscall.Conn:
			all = append(all, ln)
		}
	}
	return all
}

// acquire returns the socket that systemd holds for an address, and stores a new one if there is room. Otherwise it returns nil.
func (s *Sockets) acquire(address string, replaced []syscall.Conn) (*socket, error) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) == 0 && s.capacity == 0 {
		return nil, nil
	}
	want, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(s.all, func(has *socket) bool { return isSame(has.address, want) }); i >= 0 {
		s.all[i].open++
		return s.all[i], nil
	}
	// A socket of the previous configuration would keep the port, such as 127.0.0.1:80 when the new address is :80.
	s.dropUnusedLocked(func(has *net.TCPAddr) bool { return has.Port == want.Port && (isWildcard(has) || isWildcard(want)) })
	if len(s.all) >= s.capacity {
		return nil, nil
	}
	held, err := openStored(address, replaced)
	if held != nil {
		held.open++
		s.all = append(s.all, held)
	}
	return held, err
}

// openStored opens an address and gives systemd a copy. It returns nil, and leaves the address free, if systemd is unreachable.
func openStored(address string, replaced []syscall.Conn) (*socket, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // Older kernels refuse the settings of internal/net/socket for it.
	ln, err := ossocket.ListenTCP(config, address, replaced...)
	if err != nil {
		return nil, err
	}
	file, err := ln.File()
	if err = errors.Join(err, ln.Close()); err != nil {
		return nil, err
	}
	held := &socket{file: file, address: ln.Addr().(*net.TCPAddr), stored: true}
	if addToStore(storedName(held.address), file) != nil {
		return nil, file.Close()
	}
	return held, nil
}

func isWildcard(a *net.TCPAddr) bool { return a.IP == nil || a.IP.IsUnspecified() }

func isSame(a, b *net.TCPAddr) bool {
	return a.Port == b.Port && (a.IP.Equal(b.IP) || isWildcard(a) && isWildcard(b))
}

func anyAddress(*net.TCPAddr) bool { return true }

func (s *Sockets) release(held *socket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	held.open--
	if s.running {
		s.dropUnusedLocked(anyAddress)
	}
}

// dropUnusedLocked closes the stored sockets that match and that nothing accepts from.
func (s *Sockets) dropUnusedLocked(matches func(*net.TCPAddr) bool) {
	s.all = slices.DeleteFunc(s.all, func(held *socket) bool {
		drop := held.stored && held.open == 0 && matches(held.address)
		if drop {
			removeFromStore(storedName(held.address), held.file)
			_ = held.file.Close()
		}
		return drop
	})
}

// Started closes the stored sockets that the configuration no longer has. From now on, a stored socket closes with its listener.
func (s *Sockets) Started() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = true
	s.dropUnusedLocked(anyAddress)
}

// Stopping keeps the stored sockets open for the next process when their listeners close.
func (s *Sockets) Stopping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = false
}

// Unused returns the addresses of a socket unit that nothing accepts from. Their clients wait in vain.
func (s *Sockets) Unused() (addresses []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, held := range s.all {
		if held.open == 0 && !held.stored {
			addresses = append(addresses, held.address.String())
		}
	}
	return addresses
}
