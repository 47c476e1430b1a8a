package proxy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// describeUpload answers with the framing and the hash of the request body.
func describeUpload(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%d %x", r.ContentLength, sha256.Sum256(body))
}

// bufferedAs returns what describeUpload says of a body that has a Content-Length.
func bufferedAs(body []byte) string { return fmt.Sprintf("%d %x", len(body), sha256.Sum256(body)) }

func randomBody(n int) []byte {
	body := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(body)
	return body
}

// sendUnsized sends a body without a length and with a trailer, and returns the response's body.
func sendUnsized(t *testing.T, c *http.Client, method, url string, body []byte) string {
	t.Helper()
	req, err := http.NewRequest(method, url, io.MultiReader(bytes.NewReader(body)))
	harness.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Trailer = http.Header{"Checksum": {"1"}}
	resp, err := c.Do(req)
	harness.NoError(t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	harness.NoError(t, err)
	return string(answer)
}

// beginUpload sends the head of a POST that waits for 100 Continue.
func beginUpload(t *testing.T, w *harness.Weir, path string, length int) *harness.Raw {
	c := harness.Dial(t, w.Addr("web"))
	c.Send(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", path, length))
	return c
}

func expectStatus(t *testing.T, c *harness.Raw, status int, text string) {
	t.Helper()
	if resp := c.Read(harness.Patience(10*time.Second), false); resp.Status != status || !strings.Contains(string(resp.Body), text) {
		t.Fatalf("got %d %s (%v), want %d with %q", resp.Status, resp.Body, resp.Err, status, text)
	}
}

// bufferedBytes returns the size of the files that the gateway has open in dir, and their number.
func bufferedBytes(w *harness.Weir, dir string) (size int64, files int) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", w.Cmd.Process.Pid))
	for _, link := range links {
		target, _ := os.Readlink(link)
		if info, err := os.Stat(link); err == nil && strings.HasPrefix(target, dir+"/") {
			size += info.Size()
			files++
		}
	}
	return size, files
}

func TestBufferingForGunicorn(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: django, endpoints: [{address: "@up"}], buffer_requests: true, connections: {max: 2}}]
routes:
  - {name: streamed, match: {query: [{name: streamed}]}, pool: django, buffer_requests: false}
  - {name: site, pool: django}
`, map[string]string{"up": harness.StartWSGI(t, "django_app.py", 2).Addr})
	chunked := " HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n5000\r\n" + strings.Repeat("x", 0x5000) + "\r\n0\r\n\r\n"
	for target, want := range map[string]string{"/": "20480 bytes", "/?streamed": "0 bytes"} {
		if resp := harness.Dial(t, w.Addr("web")).Ask("POST " + target + chunked); string(resp.Body) != want {
			t.Errorf("%s: Django read %s, want %s", target, resp.Body, want)
		}
	}

	// There are more unfinished uploads than workers and permits.
	half := strings.Repeat("x", 150_000)
	var uploads []*harness.Raw
	for range 4 {
		c := beginUpload(t, w, "/", 2*len(half))
		expectStatus(t, c, 100, "")
		c.Send(half)
		uploads = append(uploads, c)
	}
	if resp, body := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 200 {
		t.Errorf("a visitor got %d %s during the uploads", resp.StatusCode, body)
	}
	for _, c := range uploads {
		c.Send(half)
		expectStatus(t, c, 200, "300000 bytes")
	}
}

func TestBufferingOverEveryProtocol(t *testing.T) {
	t.Parallel()
	overHTTP2 := &http.Server{Handler: http.HandlerFunc(describeUpload), Protocols: new(http.Protocols)}
	overHTTP2.Protocols.SetUnencryptedHTTP2(true)
	l := harness.ListenFree(t)
	go overHTTP2.Serve(l)
	t.Cleanup(func() { overHTTP2.Close() })
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", tls: true, http3: true}, {name: plain, address: "@plain"}, {name: fast, address: "@fast", engine: fasthttp}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
dimensions: [{name: model, from: "json:model"}]
pools:
  - {name: h1, endpoints: [{address: "@first"}], buffer_requests: true}
  - {name: h2, endpoints: [{address: "@second"}], buffer_requests: true, protocol: h2c}
routes:
  - {name: h2, match: {path: /h2}, pool: h2}
  - {name: read, match: {path: /read}, pool: h1}
  - {name: changed, match: {path: /changed}, pool: h1, request: {json: {remove: [model]}}}
  - {name: h1, pool: h1}
policies: [{name: models, routes: [read], dimensions: [model], limit: 1000, window: 1s}]
`, map[string]string{"first": harness.Serve(t, describeUpload).Addr, "second": l.Addr().String(), "cert": cert, "key": key})
	overHTTP3, _ := (&harness.H3Rig{Weir: w, CA: ca}).Connect()
	for name, entrance := range map[string]struct {
		client *http.Client
		url    string
	}{
		"HTTP/1.1": {harness.PlainClient, "http://" + w.Addr("plain")},
		"fasthttp": {harness.PlainClient, "http://" + w.Addr("fast")},
		"HTTP/2":   {harness.H2(t), "http://" + w.Addr("plain")},
		"HTTP/3":   {overHTTP3, "https://a.test"},
	} {
		f := func(path string, body, want []byte) {
			t.Helper()
			if got := sendUnsized(t, entrance.client, "POST", entrance.url+path, body); got != bufferedAs(want) {
				t.Errorf("%s, %d bytes to %s: the endpoint got %s", name, len(body), path, got)
			}
		}
		for _, size := range []int{0, 14, 64 << 10, 64<<10 + 1, 3 << 20} {
			body := randomBody(size)
			f("/h1", body, body)
			f("/h2", body, body)
		}
		text := `"text":"` + strings.Repeat("x", 100_000) + `"}`
		document := []byte(`{"model":"small",` + text)
		f("/read", document, document)
		f("/changed", document, []byte("{"+text))
	}
}

func TestBufferedBodyIsSentAgain(t *testing.T) {
	t.Parallel()
	var hasFailed atomic.Bool
	failsOnce := func(w http.ResponseWriter, r *http.Request) {
		if !hasFailed.Swap(true) {
			io.CopyN(io.Discard, r.Body, 100_000)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		describeUpload(w, r)
	}
	breaks := func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	}
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: pair, endpoints: [{address: "@first"}, {address: "@second"}], buffer_requests: true}
  - {name: broken, endpoints: [{address: "@broken"}], buffer_requests: true}
  - {name: down, endpoints: [{address: "@down"}]}
routes:
  - {name: retry, match: {path: /retry}, pool: pair}
  - {name: broken, match: {path: /broken}, pool: broken, fallback: {on: [upstream_error], pool: pair}}
  - {name: down, match: {path: /down}, pool: down, fallback: {on: [no_endpoint], pool: pair}}
`, map[string]string{"first": harness.Serve(t, failsOnce).Addr, "second": harness.Serve(t, failsOnce).Addr, "broken": harness.Serve(t, breaks).Addr})
	body := randomBody(9 << 20) // The sockets can't hold it, so the 503 comes during the upload.
	for _, client := range []*http.Client{harness.PlainClient, harness.H2(t)} {
		hasFailed.Store(false)
		for _, path := range []string{"/retry", "/broken", "/down"} {
			if got := sendUnsized(t, client, "PUT", w.URL(path), body); got != bufferedAs(body) {
				t.Errorf("%s: %s", path, got)
			}
		}
	}
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/broken"), body); !strings.Contains(got, "upstream_error") {
		t.Errorf("a POST that an endpoint had received was repeated: %s", got)
	}
}

func TestBufferedUploadIsNotTimed(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], buffer_requests: true}]
routes:
  - {name: impatient, match: {path: /impatient}, pool: up, body_timeout: 100ms}
  - {name: shaped, pool: up, timeout: 1s}
shaping: [{name: slow, routes: [shaped], upload: 20KiB}]
`, map[string]string{"up": harness.Serve(t, describeUpload).Addr})
	body, began := randomBody(70<<10), time.Now()
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/"), body); got != bufferedAs(body) {
		t.Errorf("an upload that outlasts the route's timeout got %s", got)
	}
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("the upload took only %v", took)
	}
	stalled := beginUpload(t, w, "/impatient", 100_000)
	expectStatus(t, stalled, 100, "")
	expectStatus(t, stalled, 408, "body_timeout")
}

const bufferingConfig = `
node: {name: test, data_dir: "", buffer_disk: %s, buffer_dir: "@spool"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], buffer_requests: true}]
routes: [{name: once, match: {path: /once}, pool: up}, {name: up, pool: up}]
policies: [{name: once, routes: [once], limit: 1, window: 1h}]
`

func TestBufferBudget(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := harness.Start(t, fmt.Sprintf(bufferingConfig, "1MiB"), map[string]string{"up": harness.Serve(t, describeUpload).Addr, "spool": dir})
	expectStatus(t, beginUpload(t, w, "/", 1<<20+1), 413, "node.buffer_disk is 1MiB")
	expectStatus(t, beginUpload(t, w, "/", 11<<20), 413, "10MiB")

	hog := beginUpload(t, w, "/", 1<<20)
	expectStatus(t, hog, 100, "")
	hog.Send(strings.Repeat("x", 900_000))
	harness.Eventually(t, 10*time.Second, "the upload is on disk", func() bool {
		size, _ := bufferedBytes(w, dir)
		return size > 800_000
	})
	if names, _ := os.ReadDir(dir); len(names) > 0 {
		t.Errorf("a crash would leave %v behind", names)
	}
	body := randomBody(500_000)
	expectStatus(t, beginUpload(t, w, "/once", len(body)), 503, "node.buffer_disk is exhausted")
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/once"), body); !strings.Contains(got, "node.buffer_disk is exhausted") {
		t.Errorf("a chunked upload got %s", got)
	}

	// The budget returns when a client leaves, and the refused requests were not charged.
	hog.C.Close()
	isFree := func() bool {
		_, files := bufferedBytes(w, dir)
		return files == 0
	}
	harness.Eventually(t, 10*time.Second, "the file is closed", isFree)
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/once"), body); got != bufferedAs(body) {
		t.Errorf("after the client has left: %s", got)
	}
	expectStatus(t, beginUpload(t, w, "/once", len(body)), 429, "")
	harness.Eventually(t, 10*time.Second, "the file is closed", isFree)

	harness.NoError(t, os.Remove(dir))
	expectStatus(t, beginUpload(t, w, "/", len(body)), 500, "node.buffer_dir")
}

func TestBufferingOnAFullDisk(t *testing.T) {
	t.Parallel()
	d := harness.NewDisk(t)
	w := harness.Start(t, fmt.Sprintf(bufferingConfig, "1GiB"), map[string]string{"up": harness.Serve(t, describeUpload).Addr, "spool": d.Dir})
	filler := filepath.Join(d.Dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 32<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	large, small := randomBody(5<<20), randomBody(64<<10)
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/"), large); !fixtures.HasMembers(got, `"status":503`, "disk is full") {
		t.Errorf("a large body got %s", got)
	}
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/"), small); got != bufferedAs(small) {
		t.Errorf("a small body got %s", got)
	}
	harness.NoError(t, os.Remove(filler))
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/"), large); got != bufferedAs(large) {
		t.Errorf("with room again: %s", got)
	}
}

// TestBufferingWithoutTMPDIR is a container with a read-only root, where only the working directory can be written.
func TestBufferingWithoutTMPDIR(t *testing.T) {
	t.Parallel()
	w := harness.StartAs(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: up, pool: up, buffer_requests: true}]
`, map[string]string{"up": harness.Serve(t, describeUpload).Addr}, "env", "TMPDIR="+filepath.Join(t.TempDir(), "missing"), harness.Bin)
	body := randomBody(1 << 20)
	if got := sendUnsized(t, harness.PlainClient, "POST", w.URL("/"), body); got != bufferedAs(body) {
		t.Error(got)
	}
}
