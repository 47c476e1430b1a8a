//lint:file-ignore SA1019 procfs recommends netlink, but this code serves the kernels that lack its sock_diag.

package peeruser

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/prometheus/procfs"
)

// findInProc is a finder whose cost grows with the number of sockets.
// It reads /proc/self/net, because systemd's ProcSubset=pid hides /proc/net.
func findInProc(local, remote netip.AddrPort) (socket, error) {
	self, err := procfs.NewFS("/proc/self")
	if err != nil {
		return socket{}, fmt.Errorf("%w: %w", errNotListed, err)
	}
	if local.Addr().Is4() {
		if s, err := findInTable(self.NetTCP, local, remote); err == nil {
			return s, nil
		}
	}
	return findInTable(self.NetTCP6, local, remote)
}

func findInTable(readTable func() (procfs.NetTCP, error), local, remote netip.AddrPort) (socket, error) {
	table, err := readTable()
	if err != nil {
		return socket{}, fmt.Errorf("%w: %w", errNotListed, err)
	}
	for _, s := range table {
		if isAddress(local, s.LocalAddr, s.LocalPort) && isAddress(remote, s.RemAddr, s.RemPort) {
			return socket{state: uint8(s.St), uid: int(s.UID), inode: s.Inode}, nil
		}
	}
	return socket{}, errNotListed
}

// isAddress takes an IPv4 address and its IPv6 form for the same.
func isAddress(address netip.AddrPort, ip net.IP, port uint64) bool {
	return port == uint64(address.Port()) && ip.Equal(address.Addr().AsSlice())
}
