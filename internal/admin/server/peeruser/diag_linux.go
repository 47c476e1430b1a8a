package peeruser

import (
	"encoding/binary"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// These types are the structures of sock_diag(7). Ports and addresses are in network byte order.
type (
	// diagID is inet_diag_sockid.
	diagID struct {
		LocalPort, RemotePort [2]byte
		Local, Remote         [16]byte
		Interface             uint32
		Cookie                [2]uint32
	}

	// diagRequest is inet_diag_req_v2, with its netlink header.
	diagRequest struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [2]byte
		States           uint32
		ID               diagID
	}

	// diagResponse is inet_diag_msg, with its netlink header.
	diagResponse struct {
		Header        unix.NlMsghdr
		Family, State uint8
		_             [2]byte
		ID            diagID
		_             [3]uint32
		UID, Inode    uint32
	}
)

const (
	loopbackIndex = 1          // interface index of lo; a lookup with it also finds sockets that are bound to no interface
	noCookie      = ^uint32(0) // INET_DIAG_NOCOOKIE
)

// diag is a netlink socket for sock_diag.
type diag struct {
	mu       sync.Mutex
	fd       int
	sequence uint32
}

// sharedDiag returns the process's socket, which is never closed.
var sharedDiag = sync.OnceValues(func() (*diag, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	return &diag{fd: fd}, nil
})

// findByDiag is a finder. An IPv4 lookup also finds an IPv6 socket with mapped addresses.
// If no connection matches, the kernel may return a listening socket.
func findByDiag(local, remote netip.AddrPort) (socket, error) {
	d, err := sharedDiag()
	if err != nil {
		return socket{}, err
	}
	request := diagRequest{
		Family:   unix.AF_INET6,
		Protocol: unix.IPPROTO_TCP,
		ID:       diagID{Interface: loopbackIndex, Cookie: [2]uint32{noCookie, noCookie}},
	}
	if local.Addr().Is4() {
		request.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(request.ID.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(request.ID.RemotePort[:], remote.Port())
	copy(request.ID.Local[:], local.Addr().AsSlice())
	copy(request.ID.Remote[:], remote.Addr().AsSlice())

	response, err := d.call(request)
	return socket{state: response.State, uid: int(response.UID), inode: uint64(response.Inode)}, err
}

// call never blocks, because the kernel queues its response before sendto returns.
func (d *diag) call(request diagRequest) (diagResponse, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sequence++
	request.Header = unix.NlMsghdr{
		Len:   uint32(binary.Size(request)),
		Type:  unix.SOCK_DIAG_BY_FAMILY,
		Flags: unix.NLM_F_REQUEST,
		Seq:   d.sequence,
	}
	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return diagResponse{}, err
	}
	if err := unix.Sendto(d.fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return diagResponse{}, err
	}

	var response diagResponse
	message = make([]byte, binary.Size(response)) // The kernel discards the attributes that don't fit.
	n, err := unix.Read(d.fd, message)
	if err != nil {
		return diagResponse{}, err
	}
	_, err = binary.Decode(message[:n], binary.NativeEndian, &response)
	if err != nil || response.Header.Type != unix.SOCK_DIAG_BY_FAMILY || response.Header.Seq != d.sequence {
		return diagResponse{}, errNotListed
	}
	return response, nil
}
