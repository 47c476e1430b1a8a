package harness

import (
	"net"
	"testing"

	"weir/internal/base/need"
	"weir/tests/servers"
)

// FreeAddr is a loopback address nobody listens on, outside the range of ephemeral ports, given out once.
func FreeAddr(t testing.TB) string {
	t.Helper()
	defer need.BlockForks()()
	l := ListenFree(t)
	l.Close()
	return l.Addr().String()
}

// ListenFree listens on a free loopback address outside the range that outgoing connections use.
func ListenFree(t testing.TB) net.Listener {
	t.Helper()
	return servers.Listen(t, 12000, 20000)
}
