package servers

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// Listen listens on a free loopback port among the count ports from first on. All test processes of a user take turns
// through that range, so a port is not given out again while its server starts or restarts.
func Listen(t testing.TB, first, count int) net.Listener {
	t.Helper()
	// Appending is atomic, so the file's length is a counter that the processes share.
	path := filepath.Join(os.TempDir(), fmt.Sprintf("weir-test-ports-%d-%d", os.Getuid(), first))
	counter, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(t, err)
	defer func() { must(t, counter.Close()) }()
	for range count {
		_, err := counter.WriteString(".")
		must(t, err)
		turn, err := counter.Seek(0, io.SeekCurrent)
		must(t, err)
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", first+int(turn)%count)); err == nil {
			return l
		}
	}
	t.Fatal("no free port")
	return nil
}
