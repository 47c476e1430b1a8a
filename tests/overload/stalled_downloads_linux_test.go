package overload

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// socketMemory matches the bytes that ss reports for a socket's receive queue and send queue.
var socketMemory = regexp.MustCompile(`skmem:\(r(\d+),rb\d+,t\d+,tb\d+,f\d+,w(\d+)`)

// kernelKiB returns the memory of the established sockets that match a filter of ss.
func kernelKiB(t *testing.T, filter string) (sum int) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), need.Program(t, "ss"), "-tmnH", "state", "established", filter).Output()
	harness.NoError(t, err)
	for _, m := range socketMemory.FindAllSubmatch(out, -1) {
		received, _ := strconv.Atoi(string(m[1]))
		unsent, _ := strconv.Atoi(string(m[2]))
		sum += (received + unsent) >> 10
	}
	return sum
}

func TestLongStalledDownloadsStayWithinTheSocketBuffers(t *testing.T) {
	need.Long(t)
	const downloads = 50
	const segmentKiB = 64 // The kernel takes another whole segment while a buffer has any room.
	file := make([]byte, 32<<20)
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(file)))
		w.Write(file)
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: files, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: files}]
`, map[string]string{"up": up.Addr})
	for range downloads {
		c, err := net.Dial("tcp", w.Addr("web"))
		harness.NoError(t, err)
		t.Cleanup(func() { harness.NoError(t, c.Close()) })
		_, err = io.WriteString(c, "GET / HTTP/1.1\r\nHost: files\r\n\r\n")
		harness.NoError(t, err)
	}
	time.Sleep(5 * time.Second)
	toClients := kernelKiB(t, fmt.Sprint("src ", w.Addr("web"))) / downloads
	fromServer := kernelKiB(t, fmt.Sprint("dst ", up.Addr)) / downloads
	t.Logf("each stalled download holds %d KiB toward its client, and %d KiB from its server", toClients, fromServer)
	for setting, held := range map[string]int{"tcp_wmem": toClients, "tcp_rmem": fromServer} {
		var least, usual, most int
		_, err := fmt.Sscan(harness.ReadPage(t, "/proc/sys/net/ipv4/"+setting), &least, &usual, &most)
		harness.NoError(t, err)
		if held == 0 || held > most>>10+segmentKiB {
			t.Errorf("each holds %d KiB, want some, and at most the %d of %s and one segment", held, most>>10, setting)
		}
	}
}
