package overload

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestClientDeadline: a client's own time limit ends its wait, however its body is sent, and is told the endpoint; it is held against nobody.
func TestClientDeadline(t *testing.T) {
	t.Parallel()
	told := make(chan string, 64)
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		told <- r.Header.Get("X-Request-Timeout") + r.Header.Get("Grpc-Timeout")
		io.Copy(io.Discard, r.Body) //nolint:errcheck // the answer is late in any case
		select {
		case <-time.After(5 * time.Second):
		case <-r.Context().Done():
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], retry: {attempts: 1}, breaker: {failure_threshold: 3}}]
routes: [{name: all, pool: up, timeout: 20s}]
`, map[string]string{"up": up.Addr})
	f := func(body io.Reader, field, sent string) {
		t.Helper()
		req, err := http.NewRequest("POST", w.URL("/"), body)
		harness.NoError(t, err)
		name, value, _ := strings.Cut(field, ": ")
		req.Header.Set(name, value)
		begin := time.Now()
		resp, err := harness.PlainClient.Do(req)
		harness.NoError(t, err)
		resp.Body.Close()
		took := time.Since(begin)
		if resp.StatusCode != 504 || harness.ReasonOf(resp) != "upstream_timeout" || took < 250*time.Millisecond || took > harness.Patience(2*time.Second) {
			t.Errorf("%s: %d %s after %v", field, resp.StatusCode, harness.ReasonOf(resp), took)
		}
		harness.Eventually(t, 10*time.Second, "the endpoint has the request", func() bool { return len(told) > 0 })
		if got := <-told; !strings.HasSuffix(got, sent) || got == "" {
			t.Errorf("%s: the endpoint is told %q", field, got)
		}
	}
	for range 2 {
		f(nil, "X-Request-Timeout: 300ms", "ms")
		f(strings.NewReader(strings.Repeat("x", 10_000)), "X-Request-Timeout: 0.3", "")
		f(strings.NewReader(strings.Repeat("x", 200_000)), "X-Request-Timeout: 300ms", "ms")
		f(struct{ io.Reader }{strings.NewReader(strings.Repeat("x", 40_000))}, "Grpc-Timeout: 300m", "u")
	}
	if _, body := w.Admin("GET", "/api/v1/pools", ""); !strings.Contains(body, `"breaker": "closed"`) {
		t.Errorf("the endpoint's breaker: %s", body)
	}
}

// TestPacedUploadInTime: a body that its flow's rate would keep longer than the client waits is refused in time.
func TestPacedUploadInTime(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
shaping: [{name: slow, upload: 8KiB}]
`, map[string]string{"up": up.Addr})
	body := strings.Repeat("x", 12_000)
	seen := map[string]int{}
	for range 4 {
		begin := time.Now()
		resp, _ := harness.Fetch(t, "POST", w.URL("/"), body, "X-Request-Timeout: 400ms")
		seen[fmt.Sprint(resp.StatusCode, " ", harness.ReasonOf(resp))]++
		if took := time.Since(begin); took > harness.Patience(1500*time.Millisecond) {
			t.Errorf("%d after %v", resp.StatusCode, took)
		}
	}
	if seen["503 queue_timeout"] < 2 {
		t.Errorf("answers: %v", seen)
	}
}

// TestFallbackFullToo: a request that finds no room, in the fallback's pool neither, gets its charge back.
func TestFallbackFullToo(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: a, connections: {max: 1, queue: 0}, endpoints: [{address: "@up"}]}
  - {name: b, connections: {max: 1, queue: 0}, endpoints: [{address: "@up"}]}
routes: [{name: all, pool: a, fallback: {on: [queue_full], pool: b}}]
policies: [{name: p, limit: 100, window: 1h}]
`, map[string]string{"up": up.Addr})
	done := make(chan struct{})
	for range 2 {
		go func() {
			harness.TryFetch(harness.PlainClient, "GET", w.URL("/"), "") // it only has to be in progress
			done <- struct{}{}
		}()
	}
	harness.Eventually(t, 10*time.Second, "both pools are full", func() bool {
		return w.Metric("weir_concurrency_inflight", `pool="a"`) == 1 && w.Metric("weir_concurrency_inflight", `pool="b"`) == 1
	})
	for range 5 {
		resp, _ := harness.Fetch(t, "GET", w.URL("/"), "")
		if resp.StatusCode != 503 || harness.ReasonOf(resp) != "queue_full" || harness.Left(resp, "p") != 98 { // as it owes nothing
			t.Errorf("%d %s, %v", resp.StatusCode, harness.ReasonOf(resp), resp.Header["Ratelimit"])
		}
	}
	close(release)
	<-done
	<-done
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); harness.Left(resp, "p") != 97 {
		t.Errorf("%v: what was refused was charged", resp.Header["Ratelimit"])
	}
}
