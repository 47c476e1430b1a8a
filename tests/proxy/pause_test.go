package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const largeFile = 24 << 20 // more than the sockets on the way can hold

// transfers answers a GET of a path with "file" in it with largeFile bytes, and all else with the length of the request body.
func transfers(w http.ResponseWriter, r *http.Request) {
	if strings.Contains(r.URL.Path, "file") {
		io.Copy(w, &fixtures.Zeros{Left: largeFile})
		return
	}
	n, _ := io.Copy(io.Discard, r.Body)
	fmt.Fprint(w, n)
}

// silence is an empty reader that takes its time.
type silence time.Duration

func (s silence) Read([]byte) (int, error) {
	time.Sleep(time.Duration(s))
	return 0, io.EOF
}

// post sends a body of that length, -1 for chunks, and returns status and response body, or the error.
func post(v harness.Visitor, path string, length int64, parts ...io.Reader) string {
	req, _ := http.NewRequest("POST", v.Origin+path, io.MultiReader(parts...))
	req.ContentLength = length
	resp, err := v.HTTP.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, b)
}

// download reads a file, first by slowly and then at full speed.
func download(v harness.Visitor, path string, slowly func(body io.Reader)) error {
	resp, err := v.HTTP.Get(v.Origin + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	slowly(resp.Body)
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func TestPausesInTransfers(t *testing.T) {
	harness.EachProtocol(t, `
pools: [{name: up, endpoints: [{address: "@up"}], timeout: {idle: 5s}}]
routes:
  - {name: brief, match: {path: /brief/*}, pool: up, body_timeout: 3s}
  - {name: brisk, match: {path: /brisk/*}, pool: up, body_grace: 2s}
  - {name: all, pool: up, body_min_rate: 1KiB}
`, transfers, func(t *testing.T, v harness.Visitor) {
		const pause = 11 * time.Second
		var wg sync.WaitGroup
		upload := func(want, path string, length int64, parts ...io.Reader) {
			wg.Go(func() {
				if got := post(v, path, length, parts...); !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s, want %s", path, got, want)
				}
			})
		}
		upload("200 4", "/small", 4, silence(pause), &fixtures.Zeros{Left: 4})
		upload("200 100000", "/large", 100000, &fixtures.Zeros{Left: 50000}, silence(pause), &fixtures.Zeros{Left: 50000})
		upload("200 4", "/late-end", -1, &fixtures.Zeros{Left: 4}, silence(pause))
		upload("408", "/brief/up", -1, &fixtures.Zeros{Left: 4}, silence(pause))
		upload("408", "/brisk/up", 4, silence(pause), &fixtures.Zeros{Left: 4})
		download := func(whole bool, path string, slowly func(io.Reader)) {
			wg.Go(func() {
				if err := download(v, path, slowly); (err == nil) != whole {
					t.Errorf("%s: %v", path, err)
				}
			})
		}
		rest := func(io.Reader) { time.Sleep(pause) }
		download(true, "/file", rest)
		download(false, "/brief/file", rest)
		download(false, "/brisk/file", rest)
		download(true, "/brief/file-steadily", func(body io.Reader) { // one write blocks for longer than body_timeout
			for range 100 {
				io.CopyN(io.Discard, body, 20000)
				time.Sleep(pause / 100)
			}
		})
		download(false, "/file-left", func(body io.Reader) { body.(io.Closer).Close() })
		wg.Wait()
		for _, end := range []string{"up", "file"} {
			v.Logged("/brief/"+end, "gateway: the client sent no data for longer than body_timeout")
			v.Logged("/brisk/"+end, "gateway: the client was slower than body_min_rate")
		}
		v.Logged("/file-left", `"client: `)
	})
}

func TestSlowReadersHoldNoSeats(t *testing.T) {
	harness.EachProtocol(t, `
pools:
  - {name: up, endpoints: [{address: "@up"}], connections: {max: 2, queue_timeout: 4s}}
  - {name: bounded, endpoints: [{address: "@up"}], connections: {max: 1, tunnels: 0}}
routes: [{name: bounded, match: {path: /bounded/*}, pool: bounded}, {name: all, pool: up}]
`, transfers, func(t *testing.T, v harness.Visitor) {
		var bodies []io.ReadCloser
		for _, path := range []string{"/bounded/file", "/file", "/file", "/file"} {
			resp, err := v.HTTP.Get(v.Origin + path)
			if err != nil || resp.StatusCode != 200 {
				t.Fatalf("%s beside %d slow readers: %v, %v", path, len(bodies), resp, err)
			}
			defer resp.Body.Close()
			bodies = append(bodies, resp.Body)
		}
		for path, want := range map[string]int{"/small": 200, "/bounded/small": 503} {
			if resp, _ := v.Ask("GET", path); resp.StatusCode != want {
				t.Errorf("%s: %d, want %d", path, resp.StatusCode, want)
			}
		}
		for _, b := range bodies {
			if n, err := io.Copy(io.Discard, b); n != largeFile {
				t.Errorf("a slow reader got %d bytes: %v", n, err)
			}
		}
		harness.Eventually(t, 5*time.Second, "all slots are back", func() bool { return v.Metric("weir_upstream_tunnels") == 0 })
	})
}

func TestSlowReadersLeaveTunnelsFree(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {tunnels: 1}}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": harness.Serve(t, transfers).Addr})
	reader := harness.Dial(t, w.Addr("web"))
	defer reader.C.Close()
	reader.Send("GET /file HTTP/1.1\r\nHost: a.test\r\n\r\n")
	harness.Eventually(t, 10*time.Second, "the reader has left its seat", func() bool { return w.Metric("weir_upstream_tunnels") == 1 })
	r := harness.Dial(t, w.Addr("web")).Ask("GET / HTTP/1.1\r\nHost: a.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	if r.Status != 200 {
		t.Errorf("a WebSocket handshake did not reach the endpoint: %d %s", r.Status, r.Body)
	}
}

// TestSilentUploadDuringResponse checks who the log blames when an upload stalls after its response has begun.
func TestSilentUploadDuringResponse(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).EnableFullDuplex()
		fmt.Fprint(w, "begun")
		w.(http.Flusher).Flush()
		io.Copy(io.Discard, r.Body)
	})
	w := harness.Start(t, strings.Replace(harness.Base, `"off"`, `"@dir/access.log"`, 1)+`
listeners: [{name: web, address: "@web", limits: {body_timeout: 1s}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, compress: {enabled: true}}]
`, map[string]string{"up": up.Addr})
	for _, coding := range []string{"identity", "gzip"} {
		harness.Dial(t, w.Addr("web")).Send("POST /" + coding + " HTTP/1.1\r\nHost: a.test\r\nAccept-Encoding: " + coding + "\r\nContent-Length: 99999\r\n\r\na")
		harness.Visitor{Weir: w}.Logged("/"+coding, "gateway: the client sent no data")
	}
}
