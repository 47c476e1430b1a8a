package peeruser

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Supported reports whether Of works on this operating system.
const Supported = true

var (
	errNotListed = errors.New("the kernel does not list the client's socket")
	errClosed    = errors.New("the client has closed the connection")
	errUnmapped  = errors.New("the user is outside weir's user namespace")
)

// socket is the kernel's record of a TCP socket.
type socket struct {
	state uint8 // TCP state, such as unix.BPF_TCP_ESTABLISHED
	uid   int
	inode uint64 // 0 if no process has the socket open
}

// isHeld reports whether the socket is connected and a process has it open. Only then is its uid meaningful: the kernel
// reports a closed socket as root's. A client that has only finished sending still holds its socket.
func (s socket) isHeld() bool {
	switch s.state {
	case unix.BPF_TCP_ESTABLISHED, unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_FIN_WAIT2:
		return s.inode != 0
	}
	return false
}

// Prepare opens what Of needs, so that Of still works when the process has run out of file descriptors.
func Prepare() {
	_, _ = sharedDiag() // Without sock_diag, Of reads /proc.
	unmappedUID()
}

// Of returns the ID of the user who opened the other end of c. It unwraps connections that have a NetConn method.
func Of(c net.Conn) (uid int, err error) { return ownerOf(c, find) }

// A finder returns the socket that has these addresses.
type finder func(local, remote netip.AddrPort) (socket, error)

func find(local, remote netip.AddrPort) (socket, error) {
	// sock_diag returns the same error for an unknown socket as for a missing kernel module.
	if s, err := findByDiag(local, remote); err == nil {
		return s, nil
	}
	return findInProc(local, remote)
}

func ownerOf(c net.Conn, find finder) (uid int, err error) {
	tcp, ok := unwrap(c).(*net.TCPConn)
	if !ok {
		return -1, errors.New("the connection does not use TCP")
	}
	peer, err := find(addressOf(tcp.RemoteAddr()), addressOf(tcp.LocalAddr()))
	switch {
	case !isConnected(tcp):
		// After a reset, another user's connection can have the same addresses. So this check must follow the lookup.
		return -1, errClosed
	case err != nil:
		return -1, err
	case !peer.isHeld():
		return -1, errClosed
	case peer.uid == unmappedUID():
		return -1, errUnmapped
	}
	return peer.uid, nil
}

func unwrap(c net.Conn) net.Conn {
	for {
		wrapper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = wrapper.NetConn()
	}
}

func addressOf(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr) // AddrPort accepts nil.
	address := tcp.AddrPort()
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
}

func isConnected(c syscall.Conn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = unix.Getpeername(int(fd)) })
	return err == nil && peerErr == nil
}

// unmappedUID returns the ID that the kernel reports for all users outside this process's user namespace.
// It returns -1 if the namespace maps every user, because that ID then belongs to one user, usually nobody.
var unmappedUID = sync.OnceValue(func() int {
	mapping, _ := os.ReadFile("/proc/self/uid_map") // If it is unreadable, some users may be unmapped.
	if slices.Equal(strings.Fields(string(mapping)), []string{"0", "0", "4294967295"}) {
		return -1
	}
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid") // If it is unreadable, the kernel's default applies.
	if uid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		return uid
	}
	return 65534
})
