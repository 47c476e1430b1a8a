package tests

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

	"weir/tests/servers"
)

func startWSGI(t *testing.T, file string, workers int) *servers.Gunicorn {
	application, err := os.ReadFile(filepath.Join("testdata", "wsgi", file))
	noError(t, err)
	return servers.StartWSGI(t, application, workers, false)
}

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
	noError(t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Trailer = http.Header{"Checksum": {"1"}}
	resp, err := c.Do(req)
	noError(t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	noError(t, err)
	return string(answer)
}

// beginUpload sends the head of a POST that waits for 100 Continue.
func beginUpload(t *testing.T, w *weir, path string, length int) *raw {
	c := dial(t, w.addr("web"))
	c.send(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", path, length))
	return c
}

func expectStatus(t *testing.T, c *raw, status int, text string) {
	t.Helper()
	if resp := c.read(patience(10*time.Second), false); resp.status != status || !strings.Contains(string(resp.body), text) {
		t.Fatalf("got %d %s (%v), want %d with %q", resp.status, resp.body, resp.err, status, text)
	}
}

// bufferedBytes returns the size of the files that the gateway has open in dir, and their number.
func bufferedBytes(w *weir, dir string) (size int64, files int) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", w.cmd.Process.Pid))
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
	w := startWeir(t, base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: django, endpoints: [{address: "@up"}], buffer_requests: true, connections: {max: 2}}]
routes:
  - {name: streamed, match: {query: [{name: streamed}]}, pool: django, buffer_requests: false}
  - {name: site, pool: django}
`, map[string]string{"up": startWSGI(t, "django_app.py", 2).Addr})
	const chunked = " HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"
	for target, want := range map[string]string{"/": "3 bytes", "/?streamed": "0 bytes"} {
		if resp := dial(t, w.addr("web")).ask("POST " + target + chunked); string(resp.body) != want {
			t.Errorf("%s: Django read %s, want %s", target, resp.body, want)
		}
	}

	// There are more unfinished uploads than workers and permits.
	half := strings.Repeat("x", 150_000)
	var uploads []*raw
	for range 4 {
		c := beginUpload(t, w, "/", 2*len(half))
		expectStatus(t, c, 100, "")
		c.send(half)
		uploads = append(uploads, c)
	}
	if resp, body := fetch(t, "GET", w.url("/"), ""); resp.StatusCode != 200 {
		t.Errorf("a visitor got %d %s during the uploads", resp.StatusCode, body)
	}
	for _, c := range uploads {
		c.send(half)
		expectStatus(t, c, 200, "300000 bytes")
	}
}

func TestBufferingOverEveryProtocol(t *testing.T) {
	t.Parallel()
	overHTTP2 := &http.Server{Handler: http.HandlerFunc(describeUpload), Protocols: new(http.Protocols)}
	overHTTP2.Protocols.SetUnencryptedHTTP2(true)
	l := listenFree(t)
	go overHTTP2.Serve(l)
	t.Cleanup(func() { overHTTP2.Close() })
	ca := newAuthority(t)
	cert, key := ca.issue("a", "a.test")
	w := startWeir(t, base+`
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
`, map[string]string{"first": serve(t, describeUpload).addr, "second": l.Addr().String(), "cert": cert, "key": key})
	overHTTP3, _ := (&h3Rig{weir: w, ca: ca}).connect()
	for name, entrance := range map[string]struct {
		client *http.Client
		url    string
	}{
		"HTTP/1.1": {plainClient, "http://" + w.addr("plain")},
		"fasthttp": {plainClient, "http://" + w.addr("fast")},
		"HTTP/2":   {h2(t), "http://" + w.addr("plain")},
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
	w := startWeir(t, base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: pair, endpoints: [{address: "@first"}, {address: "@second"}], buffer_requests: true}
  - {name: broken, endpoints: [{address: "@broken"}], buffer_requests: true}
  - {name: down, endpoints: [{address: "@down"}]}
routes:
  - {name: retry, match: {path: /retry}, pool: pair}
  - {name: broken, match: {path: /broken}, pool: broken, fallback: {on: [upstream_error], pool: pair}}
  - {name: down, match: {path: /down}, pool: down, fallback: {on: [no_endpoint], pool: pair}}
`, map[string]string{"first": serve(t, failsOnce).addr, "second": serve(t, failsOnce).addr, "broken": serve(t, breaks).addr})
	body := randomBody(9 << 20) // The sockets can't hold it, so the 503 comes during the upload.
	for _, client := range []*http.Client{plainClient, h2(t)} {
		hasFailed.Store(false)
		for _, path := range []string{"/retry", "/broken", "/down"} {
			if got := sendUnsized(t, client, "PUT", w.url(path), body); got != bufferedAs(body) {
				t.Errorf("%s: %s", path, got)
			}
		}
	}
	if got := sendUnsized(t, plainClient, "POST", w.url("/broken"), body); !strings.Contains(got, "upstream_error") {
		t.Errorf("a POST that an endpoint had received was repeated: %s", got)
	}
}

func TestBufferedUploadIsNotTimed(t *testing.T) {
	t.Parallel()
	w := startWeir(t, base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], buffer_requests: true}]
routes:
  - {name: impatient, match: {path: /impatient}, pool: up, body_timeout: 100ms}
  - {name: shaped, pool: up, timeout: 1s}
shaping: [{name: slow, routes: [shaped], upload: 20KiB}]
`, map[string]string{"up": serve(t, describeUpload).addr})
	body, began := randomBody(70<<10), time.Now()
	if got := sendUnsized(t, plainClient, "POST", w.url("/"), body); got != bufferedAs(body) {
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
	w := startWeir(t, fmt.Sprintf(bufferingConfig, "1MiB"), map[string]string{"up": serve(t, describeUpload).addr, "spool": dir})
	expectStatus(t, beginUpload(t, w, "/", 1<<20+1), 413, "node.buffer_disk is 1MiB")
	expectStatus(t, beginUpload(t, w, "/", 11<<20), 413, "10MiB")

	hog := beginUpload(t, w, "/", 1<<20)
	expectStatus(t, hog, 100, "")
	hog.send(strings.Repeat("x", 900_000))
	eventually(t, 10*time.Second, "the upload is on disk", func() bool {
		size, _ := bufferedBytes(w, dir)
		return size > 800_000
	})
	if names, _ := os.ReadDir(dir); len(names) > 0 {
		t.Errorf("a crash would leave %v behind", names)
	}
	body := randomBody(500_000)
	expectStatus(t, beginUpload(t, w, "/once", len(body)), 503, "node.buffer_disk is exhausted")
	if got := sendUnsized(t, plainClient, "POST", w.url("/once"), body); !strings.Contains(got, "node.buffer_disk is exhausted") {
		t.Errorf("a chunked upload got %s", got)
	}

	// The budget returns when a client leaves, and the refused requests were not charged.
	hog.c.Close()
	isFree := func() bool {
		_, files := bufferedBytes(w, dir)
		return files == 0
	}
	eventually(t, 10*time.Second, "the file is closed", isFree)
	if got := sendUnsized(t, plainClient, "POST", w.url("/once"), body); got != bufferedAs(body) {
		t.Errorf("after the client has left: %s", got)
	}
	expectStatus(t, beginUpload(t, w, "/once", len(body)), 429, "")
	eventually(t, 10*time.Second, "the file is closed", isFree)

	noError(t, os.Remove(dir))
	expectStatus(t, beginUpload(t, w, "/", len(body)), 500, "node.buffer_dir")
}

func TestBufferingOnAFullDisk(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	w := startWeir(t, fmt.Sprintf(bufferingConfig, "1GiB"), map[string]string{"up": serve(t, describeUpload).addr, "spool": d.dir})
	filler := filepath.Join(d.dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 32<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	large, small := randomBody(5<<20), randomBody(64<<10)
	if got := sendUnsized(t, plainClient, "POST", w.url("/"), large); !hasMembers(got, `"status":503`, "disk is full") {
		t.Errorf("a large body got %s", got)
	}
	if got := sendUnsized(t, plainClient, "POST", w.url("/"), small); got != bufferedAs(small) {
		t.Errorf("a small body got %s", got)
	}
	noError(t, os.Remove(filler))
	if got := sendUnsized(t, plainClient, "POST", w.url("/"), large); got != bufferedAs(large) {
		t.Errorf("with room again: %s", got)
	}
}

// TestBufferingWithoutTMPDIR is a container with a read-only root, where only the working directory can be written.
func TestBufferingWithoutTMPDIR(t *testing.T) {
	t.Parallel()
	w := startWeirAs(t, base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: up, pool: up, buffer_requests: true}]
`, map[string]string{"up": serve(t, describeUpload).addr}, "env", "TMPDIR="+filepath.Join(t.TempDir(), "missing"), weirBin)
	body := randomBody(1 << 20)
	if got := sendUnsized(t, plainClient, "POST", w.url("/"), body); got != bufferedAs(body) {
		t.Error(got)
	}
}
