package overload

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// jobServer speaks HTTP/1.1 and HTTP/2. It answers paths that end in /now at once, and any other when the test ends its job.
type jobServer struct {
	addr string

	mu   sync.Mutex
	jobs map[string]*job // by path
}

// job is a request at a jobServer.
type job struct {
	ctx context.Context // ends if the gateway cancels the request
	end func()
}

func serveJobs(t *testing.T) *jobServer {
	l := harness.ListenFree(t)
	s := &jobServer{addr: l.Addr().String(), jobs: map[string]*job{}}
	srv := &http.Server{Handler: s, Protocols: new(http.Protocols)}
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })
	return s
}

func (s *jobServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	if strings.HasSuffix(r.URL.Path, "/now") {
		return
	}
	if strings.HasSuffix(r.URL.Path, "/stream") {
		w.(http.Flusher).Flush()
	}
	working, end := context.WithCancel(r.Context())
	defer end()
	s.mu.Lock()
	s.jobs[r.URL.Path] = &job{ctx: r.Context(), end: end}
	s.mu.Unlock()
	<-working.Done()
	io.WriteString(w, "ok")
}

// await returns the job for path once the request has arrived.
func (s *jobServer) await(t *testing.T, path string) (j *job) {
	t.Helper()
	harness.Eventually(t, 10*time.Second, path+" arrives", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		j = s.jobs[path]
		return j != nil
	})
	return j
}

func (j *job) cancelled() bool { return j.ctx.Err() != nil }

func awaitPermitsInUse(w *harness.Weir, t *testing.T, n float64) {
	t.Helper()
	harness.Eventually(t, 10*time.Second, fmt.Sprint(n, " permits in use"), func() bool { return w.Metric("weir_concurrency_inflight") == n })
}

const finishConfig = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
shutdown_timeout: 200ms
listeners: [{name: web, address: "@web", engine: @engine}]
pools:
  - name: up
    endpoints: [{address: "@up"}]
    protocol: @protocol
    connections: {max: 1, queue: 0, on_disconnect: finish}
    retry: {on: [timeout, reset]}
routes: [{name: brief, match: {path: /brief}, pool: up, timeout: 300ms}, {name: all, pool: up}]
`

func TestAbandonedRequestKeepsItsPermit(t *testing.T) {
	t.Parallel()
	for engine, protocol := range map[string]string{"native": "http1", "fasthttp": "h2c"} {
		t.Run(engine+" to "+protocol, func(t *testing.T) {
			t.Parallel()
			up := serveJobs(t)
			w := harness.Start(t, finishConfig, map[string]string{"up": up.addr, "engine": engine, "protocol": protocol})
			client := harness.H2(t)
			logged := func(path, reason string) {
				t.Helper()
				harness.Eventually(t, 10*time.Second, path+" is logged with "+reason, func() bool {
					for line := range strings.Lines(w.Log.String()) {
						if strings.Contains(line, path) && strings.Contains(line, reason) {
							return true
						}
					}
					return false
				})
			}
			keepsPermit := func(path, reason string) {
				t.Helper()
				resp, _, err := harness.TryFetch(client, "GET", w.URL("/now"), "")
				harness.NoError(t, err)
				j := up.await(t, path)
				if harness.ReasonOf(resp) != "queue_full" || j.cancelled() {
					t.Fatalf("%s: the next request got %d; cancelled: %v", path, resp.StatusCode, j.cancelled())
				}
				j.end()
				awaitPermitsInUse(w, t, 0)
				logged(path, reason)
			}

			// An HTTP/1.1 client leaves. The gateway closes its own side when it has noticed.
			c := w.Get(t, "/left-1")
			up.await(t, "/left-1")
			harness.NoError(t, c.C.(*net.TCPConn).CloseWrite())
			harness.NoError(t, c.ClosedWithin(10*time.Second))
			keepsPermit("/left-1", "client_gone")

			// An HTTP/2 client resets its stream, after an upload that is too long to be stored.
			ctx, leave := context.WithCancel(t.Context())
			req, _ := http.NewRequestWithContext(ctx, "POST", w.URL("/left-2"), strings.NewReader(strings.Repeat("x", 100_000)))
			conn, err := client.Transport.(*http.Transport).NewClientConn(t.Context(), "http", w.Addr("web"))
			harness.NoError(t, err)
			defer conn.Close()
			var calling sync.WaitGroup
			calling.Go(func() { conn.RoundTrip(req) }) //nolint:bodyclose // it is cancelled
			up.await(t, "/left-2")
			leave()
			calling.Wait()
			// A reset stream counts as in flight until the gateway has answered the ping that follows the reset.
			harness.Eventually(t, 10*time.Second, "the gateway has read the reset", func() bool { return conn.InFlight() == 0 })
			keepsPermit("/left-2", "client_gone")

			// A client's own deadline passes. It gets its 504 while the server is still working.
			for path, c := range map[string]*http.Client{"/late-1": harness.PlainClient, "/late-2": client} {
				resp, _, err := harness.TryFetch(c, "GET", w.URL(path), "", "X-Request-Timeout: 200ms")
				if harness.NoError(t, err); resp.StatusCode != 504 {
					t.Fatalf("%s: got %d, want 504", path, resp.StatusCode)
				}
				keepsPermit(path, "upstream_timeout")
			}

			// The route's timeout still applies, and no retry follows.
			w.Get(t, "/brief", "X-Request-Timeout: 200ms")
			harness.Eventually(t, 10*time.Second, "the route's timeout cancels the request", up.await(t, "/brief").cancelled)
			awaitPermitsInUse(w, t, 0)
			logged("/brief", `"attempts":1`)

			// So does shutdown_timeout. No client has lost a response, so the exit code is 0.
			w.Get(t, "/last", "X-Request-Timeout: 200ms").Read(10*time.Second, false)
			w.Signal(syscall.SIGTERM)
			if code := w.Wait(10 * time.Second); code != 0 {
				t.Errorf("exit code %d", code)
			}
			logged("/last", "upstream_timeout")
		})
	}
}
