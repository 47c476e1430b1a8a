package proxy

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const refusing = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: small, match: {path: /413}, pool: up, body: 1MiB}
  - {name: closed, match: {path: /403}, respond: {status: 403}}
  - {name: limited, match: {path: /429}, pool: up}
  - {name: all, pool: up}
policies: [{name: none, routes: [limited], limit: 1, window: 1h, cost: "2"}]
`

// TestRefusedUploadSeesItsRefusal is a client that sends the whole body before it reads, as Python's http.client does.
func TestRefusedUploadSeesItsRefusal(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(401)
	})
	w := harness.Start(t, refusing, map[string]string{"up": up.Addr})
	body := strings.Repeat("a", 9e6)
	for _, status := range []int{413, 403, 429, 401} {
		for name, rest := range map[string]string{
			"length": fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body),
			"chunks": fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body),
		} {
			c := harness.Dial(t, w.Addr("web"))
			if err := c.Send(fmt.Sprintf("POST /%d HTTP/1.1\r\nHost: a.test\r\n%s", status, rest)); err != nil {
				t.Fatalf("%d, %s: %v", status, name, err)
			}
			r := c.Read(5*time.Second, false)
			if r.Status != status {
				t.Errorf("%d, %s: got %d, %v", status, name, r.Status, r.Err)
			}
			if r.Get("connection") != "close" && c.Ask("GET /403 HTTP/1.1\r\nHost: a.test\r\n\r\n").Status != 403 {
				t.Errorf("%d, %s: the connection was closed without a word", status, name)
			}
		}
	}
	need.Program(t, "curl")
	// curl 7.88 loses a response over HTTP/2 if the stream is reset right behind it.
	for _, status := range []string{"413", "403", "429", "401"} {
		curl := exec.Command("curl", "-sS", "-m", "20", "--http2-prior-knowledge", "-o", os.DevNull, "-w", "%{http_code}", "--data-binary", "@-", w.URL("/"+status))
		curl.Stdin = strings.NewReader(body)
		if got, err := curl.CombinedOutput(); string(got) != status {
			t.Errorf("curl over HTTP/2: %s, %v; want %s", got, err, status)
		}
	}
	// Those clients have not closed their connections, which must not hold up a stop.
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(10 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestMalformedHEADGetsNoBody(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, refusing, nil)
	long := strings.Repeat("a", 33000)
	for _, head := range []string{"/ HTTP/1.1\r\nX: " + long, "/" + long + " HTTP/1.1", "/ HTTP/1.1", "/ HTTP/1.1\r\nno name", "/ HTTP/7.0"} {
		c := harness.Dial(t, w.Addr("web"))
		c.Send("HEAD " + head + "\r\n\r\n")
		c.C.SetReadDeadline(time.Now().Add(10 * time.Second))
		if got, _ := io.ReadAll(c.C); !strings.HasPrefix(string(got), "HTTP/1.1 4") || !strings.HasSuffix(string(got), "\r\n\r\n") {
			t.Errorf("%.30q: %q", head, got)
		}
	}
}

// TestH2DataBeyondContentLength sends the declared bytes and, a moment later, the end of the stream with or without one more.
func TestH2DataBeyondContentLength(t *testing.T) {
	t.Parallel()
	whole := make(chan string, 6)
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadAll(r.Body); err == nil {
			whole <- r.URL.Path
		}
	})
	w := harness.Start(t, refusing, map[string]string{"up": up.Addr})
	for _, length := range []int{0, 1, 30000} {
		for _, extra := range []string{"x", ""} {
			c := harness.Dial(t, w.Addr("web"))
			c.Send(http2.ClientPreface)
			f := http2.NewFramer(c.C, c.C)
			f.WriteSettings()
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: postHead("/"+extra, length), EndHeaders: true})
			f.WriteData(1, false, make([]byte, length/2))
			f.WriteData(1, false, make([]byte, length-length/2))
			time.Sleep(100 * time.Millisecond)
			f.WriteData(1, true, []byte(extra))
		}
		select {
		case path := <-whole:
			if path != "/" {
				t.Fatalf("length %d: the endpoint got the malformed request whole", length)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("length %d: the endpoint did not get the good request", length)
		}
	}
}

// TestRefusedUploadsAreNoFlood ends each refused HTTP/2 upload as clients do: by a reset, or by ending the body.
func TestRefusedUploadsAreNoFlood(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(refusing, `"@web"`, `"@web", limits: {control_frames: 100}`, 1), nil)
	for _, reset := range []bool{true, false} {
		c := harness.Dial(t, w.Addr("web"))
		c.Send(http2.ClientPreface)
		c.C.SetDeadline(time.Now().Add(20 * time.Second))
		f := http2.NewFramer(c.C, c.C)
		f.WriteSettings()
		f.WriteWindowUpdate(0, 1<<20)
		for id := uint32(1); id < 1000; id += 2 {
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: postHead("/429", 1), EndHeaders: true})
			for answered := false; !answered; {
				frame, err := f.ReadFrame()
				switch frame := frame.(type) {
				case nil, *http2.GoAwayFrame:
					t.Fatalf("reset %v: the connection ended after %d uploads: %v", reset, id/2, err)
				case *http2.PingFrame:
					f.WritePing(true, frame.Data)
				case *http2.DataFrame:
					answered = frame.StreamEnded()
				}
			}
			if reset {
				f.WriteRSTStream(id, http2.ErrCodeCancel)
			} else {
				f.WriteData(id, true, []byte("a"))
			}
		}
	}
}

// postHead returns the HPACK block of a POST.
func postHead(path string, length int) []byte {
	var head bytes.Buffer
	enc := hpack.NewEncoder(&head)
	for _, f := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":authority", "a.test"}, {":path", path}, {"content-length", fmt.Sprint(length)}} {
		enc.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	return head.Bytes()
}
