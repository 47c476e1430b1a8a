package proxy

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/harness"
)

// seededBytes returns the body of /SEED/LENGTH.
func seededBytes(path string) []byte {
	parts := strings.Split(path, "/")
	length, _ := strconv.Atoi(parts[len(parts)-1])
	var seed [32]byte
	copy(seed[:], parts[len(parts)-2])
	body := make([]byte, length)
	_, _ = rand.NewChaCha8(seed).Read(body)
	return body
}

func startDownloads(t *testing.T) *harness.Weir {
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body := seededBytes(r.URL.Path)
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		w.Header().Set("Cache-Control", "max-age=600")
		_, _ = w.Write(body)
	})
	return harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: cached, match: {path: /cached/*}, pool: up, cache: {enabled: true}}
  - {name: all, pool: up}
`, map[string]string{"up": up.Addr})
}

// Long downloads are spliced, and shorter ones are sent from the buffer of an endpoint's connection that is in use again.
func TestDownloadsArriveWholeAndAreCounted(t *testing.T) {
	t.Parallel()
	w := startDownloads(t)
	lengths := []int{5_000, 31_000, 31_000, 65_536, 70_000, 131_073, 700_000, 31_000, 3_000_000, 100}
	const clients = 6
	var all sync.WaitGroup
	for client := range clients {
		c := harness.Dial(t, w.Addr("web"))
		var requests string
		for i, length := range lengths {
			requests += fmt.Sprintf("GET /%d-%d/%d HTTP/1.1\r\nHost: a\r\n\r\n", client, i, length)
		}
		harness.NoError(t, c.C.SetDeadline(time.Now().Add(time.Minute)))
		if client%2 == 0 {
			harness.NoError(t, c.C.(*net.TCPConn).SetReadBuffer(64<<10))
		}
		harness.NoError(t, c.Send(requests))
		all.Go(func() {
			for i, length := range lengths {
				time.Sleep(time.Duration(client) * 5 * time.Millisecond) // so that some writes block
				resp, err := http.ReadResponse(c.Br, nil)
				if err != nil {
					t.Error(err)
					return
				}
				got, err := io.ReadAll(resp.Body)
				_ = resp.Body.Close()
				if path := fmt.Sprintf("/%d-%d/%d", client, i, length); !bytes.Equal(got, seededBytes(path)) {
					t.Errorf("%s has %d bytes, or other ones: %v", path, len(got), err)
				}
			}
		})
	}
	all.Wait()
	total := 0
	for _, length := range lengths {
		total += clients * length
	}
	harness.Eventually(t, 10*time.Second, fmt.Sprint(total, " bytes are counted"), func() bool {
		return w.Metric("weir_http_response_bytes_total", `route="all"`) == float64(total)
	})
}

func TestDownloadIsCachedWhole(t *testing.T) {
	t.Parallel()
	w := startDownloads(t)
	const path = "/cached/a/600000"
	for _, want := range []string{"fwd=", "hit"} {
		resp, body := harness.Fetch(t, "GET", w.URL(path), "")
		if status := resp.Header.Get("Cache-Status"); !strings.Contains(status, want) || body != string(seededBytes(path)) {
			t.Errorf("want %s: %s, with %d bytes", want, status, len(body))
		}
	}
}
