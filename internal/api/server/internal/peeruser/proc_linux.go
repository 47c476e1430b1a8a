package peeruser

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// findInProc is a finder whose cost grows with the number of sockets.
// It reads /proc/self/net, because systemd's ProcSubset=pid hides /proc/net.
func findInProc(local, remote netip.AddrPort) (socket, error) {
	if local.Addr().Is4() {
		if s, err := findInTable("/proc/self/net/tcp", local, remote); err == nil {
			return s, nil
		}
	}
	return findInTable("/proc/self/net/tcp6", asIPv6(local), asIPv6(remote))
}

func asIPv6(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
}

func findInTable(path string, local, remote netip.AddrPort) (socket, error) {
	table, err := os.Open(path)
	if err != nil {
		return socket{}, fmt.Errorf("%w: %w", errNotListed, err)
	}
	defer table.Close()

	addresses := []byte(": " + procAddress(local) + " " + procAddress(remote) + " ")
	for lines := bufio.NewScanner(table); lines.Scan(); {
		if _, rest, ok := bytes.Cut(lines.Bytes(), addresses); ok {
			return parseSocket(string(rest))
		}
	}
	return socket{}, errNotListed
}

// procAddress formats an address as the tables do: as 32-bit words in the machine's byte order, and a port.
func procAddress(a netip.AddrPort) string {
	var text []byte
	for word := range slices.Chunk(a.Addr().AsSlice(), 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}

// parseSocket reads the columns that follow the addresses: state, queues, timer, retransmits, uid, timeout and inode.
func parseSocket(line string) (socket, error) {
	columns := strings.Fields(line)
	if len(columns) < 7 {
		return socket{}, errNotListed
	}
	state, stateErr := strconv.ParseUint(columns[0], 16, 8)
	uid, uidErr := strconv.Atoi(columns[4])
	inode, inodeErr := strconv.ParseUint(columns[6], 10, 64)
	if stateErr != nil || uidErr != nil || inodeErr != nil {
		return socket{}, errNotListed
	}
	return socket{state: uint8(state), uid: uid, inode: inode}, nil
}
