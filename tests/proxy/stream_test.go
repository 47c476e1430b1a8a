package proxy

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const gib = 1 << 30

// streamServer answers GET /down with a GiB, with a length or chunked, and POST with the number of bytes it was sent.
func streamServer(w http.ResponseWriter, r *http.Request) {
	if r.Method == "POST" {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprintf(w, "%d %v", n, err)
		return
	}
	if r.URL.RawQuery != "chunked" {
		w.Header().Set("Content-Length", fmt.Sprint(gib))
	}
	buf := make([]byte, 256<<10)
	for sent := 0; sent < gib; sent += len(buf) {
		if _, err := w.Write(buf); err != nil {
			return
		}
	}
}

// TestStreams moves a GiB each way, with a length and chunked, in bounded memory.
func TestStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("4 GiB")
	}
	up := harness.Serve(t, streamServer)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {body: 0}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, timeout: 60s}]
`, map[string]string{"up": up.Addr})
	client := &http.Client{Timeout: 100 * time.Second, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	harness.Fetch(t, "POST", w.URL("/up"), "warm")
	f := func(name string, req func() *http.Request, want string) {
		t.Run(name, func(t *testing.T) {
			grew := w.Peak(func() {
				resp, err := client.Do(req())
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				head := make([]byte, 64)
				n, _ := io.ReadFull(resp.Body, head)
				rest, err := io.Copy(io.Discard, resp.Body)
				got := fmt.Sprint(int64(n) + rest)
				if req().Method == "POST" {
					got = string(head[:n])
				}
				if err != nil || resp.StatusCode != 200 || got != want {
					t.Errorf("%d, %q, %v; want %q", resp.StatusCode, got, err, want)
				}
			})
			t.Logf("resident memory grew by %d KiB to %d KiB", grew>>10, w.RSS()>>10)
			if grew > 64<<20 && !harness.Raced {
				t.Errorf("resident memory grew by %d MiB, want less than 64", grew>>20)
			}
		})
	}
	request := func(method, path string, body io.Reader, n int64) *http.Request {
		r, _ := http.NewRequest(method, w.URL(path), body)
		r.ContentLength = n
		return r
	}
	f("down", func() *http.Request { return request("GET", "/down", nil, 0) }, fmt.Sprint(gib))
	f("down-chunked", func() *http.Request { return request("GET", "/down?chunked", nil, 0) }, fmt.Sprint(gib))
	f("up", func() *http.Request { return request("POST", "/up", &fixtures.Zeros{Left: gib}, gib) }, fmt.Sprintf("%d <nil>", gib))
	f("up-chunked", func() *http.Request { return request("POST", "/up", &fixtures.Zeros{Left: gib}, -1) }, fmt.Sprintf("%d <nil>", gib))
}

// TestStreamsFlow checks that bytes are passed on as they come, not when a body is whole.
func TestStreamsFlow(t *testing.T) {
	t.Parallel()
	next := make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		rc := http.NewResponseController(w)
		rc.EnableFullDuplex()
		if r.Method == "POST" { // echo each line as it comes
			rc.Flush()
			for sc := bufio.NewScanner(r.Body); sc.Scan(); {
				fmt.Fprintln(w, sc.Text())
				rc.Flush()
			}
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for i := range 3 {
			fmt.Fprintf(w, "data: %d\n\n", i)
			rc.Flush()
			<-next
		}
	})
	w := harness.Start(t, harness.OnePool, map[string]string{"up": up.Addr})
	t.Run("events", func(t *testing.T) {
		resp, err := http.Get(w.URL("/events"))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		br := bufio.NewReader(resp.Body)
		for i := range 3 { // the upstream goes on only when the event has arrived
			line, err := br.ReadString('\n')
			if want := fmt.Sprintf("data: %d\n", i); err != nil || line != want {
				t.Fatalf("%q, %v; want %q", line, err, want)
			}
			br.ReadString('\n')
			next <- struct{}{}
		}
	})
	t.Run("upload", func(t *testing.T) {
		c := harness.Dial(t, w.Addr("web"))
		c.Send("POST / HTTP/1.1\r\nHost: a.test\r\nTransfer-Encoding: chunked\r\n\r\n")
		c.C.SetReadDeadline(time.Now().Add(5 * time.Second))
		for i := range 3 { // the echo of a line comes back before the next is sent
			line := fmt.Sprintf("line %d", i)
			c.Send(fmt.Sprintf("%x\r\n%s\n\r\n", len(line)+1, line))
			for !strings.Contains(c.Got.String(), line) {
				if _, err := c.Br.ReadByte(); err != nil {
					t.Fatalf("waiting for %q: %v; received %q", line, err, c.Got.String())
				}
			}
		}
		c.Send("0\r\n\r\n")
	})
}

// TestNginx checks methods, ranges, errors and large bodies through a real server.
func TestNginx(t *testing.T) {
	t.Parallel()
	addr := harness.FreeAddr(t)
	dir := t.TempDir()
	file := strings.Repeat("0123456789abcdef", 1<<16) // 1 MiB
	if err := os.WriteFile(dir+"/file.txt", []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/index.html", []byte("<p>hello</p>"), 0o644); err != nil {
		t.Fatal(err)
	}
	harness.StartNginx(t, addr, `server { listen `+addr+`; root `+dir+`; gzip on; gzip_min_length 1; gzip_types text/plain;
location /echo { add_header X-Method $request_method; client_body_buffer_size 8m; return 200 "$http_host|$http_x_forwarded_for|$http_x_forwarded_proto"; }
location /missing { return 404 "none"; } }`)
	w := harness.Start(t, harness.OnePool, map[string]string{"up": addr})
	f := func(method, path, body string, status int, check func(*http.Response, string) bool, fields ...string) {
		t.Helper()
		resp, text := harness.Fetch(t, method, w.URL(path), body, fields...)
		if resp.StatusCode != status || !check(resp, text) {
			t.Errorf("%s %s: %d %v %.100q", method, path, resp.StatusCode, resp.Header, text)
		}
	}
	is := func(want string) func(*http.Response, string) bool {
		return func(_ *http.Response, text string) bool { return text == want }
	}
	f("GET", "/file.txt", "", 200, is(file))
	f("HEAD", "/file.txt", "", 200, func(r *http.Response, s string) bool { return r.ContentLength == 1<<20 && s == "" })
	f("GET", "/file.txt", "", 206, is("123"), "Range: bytes=1-3")
	f("GET", "/file.txt", "", 200, func(r *http.Response, s string) bool {
		return r.Header.Get("Content-Encoding") == "gzip" && len(s) < 1<<20
	}, "Accept-Encoding: gzip")
	f("GET", "/echo", "", 200, is("a.test|127.0.0.1|http"), "Host: a.test")
	f("POST", "/echo", file, 200, func(r *http.Response, _ string) bool { return r.Header.Get("X-Method") == "POST" })
	f("PUT", "/echo", "x", 200, func(r *http.Response, _ string) bool { return r.Header.Get("X-Method") == "PUT" })
	f("GET", "/missing", "", 404, is("none"))
	f("GET", "/", "", 200, is("<p>hello</p>"))
	resp, _ := harness.Fetch(t, "GET", w.URL("/file.txt"), "")
	f("GET", "/file.txt", "", 304, is(""), "If-None-Match: "+resp.Header.Get("ETag"))

	c := harness.Dial(t, w.Addr("web"))
	for range 100 { // one connection all along
		if r := c.Ask("GET /echo HTTP/1.1\r\nHost: a.test\r\n\r\n"); !bytes.Contains(r.Body, []byte("a.test|")) {
			t.Fatalf("%s %q", r.Line, r.Body)
		}
	}
}

// TestClientGone checks that a client that hangs up while it waits frees the upstream.
func TestClientGone(t *testing.T) {
	t.Parallel()
	u := harness.NewUpstream(t)
	u.Begin(func(r *harness.UpRequest) harness.Answer {
		return harness.Answer{Steps: []harness.Step{{Kind: "hang"}}}
	})
	w := harness.Start(t, harness.OnePool, map[string]string{"up": u.Addr})
	f := func(name, request string, leave func(net.Conn)) {
		t.Run(name, func(t *testing.T) {
			c := harness.Dial(t, w.Addr("web"))
			c.Send(request)
			harness.Eventually(t, 3*time.Second, "the request reaches the upstream", func() bool { return u.Open() == 1 })
			leave(c.C)
			harness.Eventually(t, 3*time.Second, "the upstream's connection is closed", func() bool { return u.Open() == 0 })
		})
	}
	f("closed", "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n", func(c net.Conn) { c.Close() })
	f("reset", "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n", harness.Reset)
	f("reset-in-the-body", "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 100000\r\n\r\nhello", harness.Reset)
}
