package need

import (
	"net"
	"sync"
	"testing"
)

// reserved is the set of ports that FreePort has given to tests that still run.
var reserved sync.Map

// FreePort returns a loopback port that nobody listens on. It doesn't return that port again until the test ends, although the
// kernel may offer it as soon as the probe is closed.
func FreePort(t testing.TB) int {
	t.Helper()
	for {
		port := probePort(t)
		if _, taken := reserved.LoadOrStore(port, true); !taken {
			t.Cleanup(func() { reserved.Delete(port) })
			return port
		}
	}
}

func probePort(t testing.TB) int {
	t.Helper()
	defer BlockForks()()
	probe, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer probe.Close()
	return probe.Addr().(*net.TCPAddr).Port
}
