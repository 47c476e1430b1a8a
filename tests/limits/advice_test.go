package limits

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestQueuedPostIsDroppedWithItsClient(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"", ", engine: fasthttp"} {
		var posts atomic.Int32
		up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == "POST" {
				posts.Add(1)
			} else if r.URL.Path == "/pool" {
				<-r.Context().Done()
			}
		})
		w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"`+engine+`}]
pools:
  - {name: wide, endpoints: [{address: "@up"}]}
  - {name: narrow, endpoints: [{address: "@up"}], connections: {max: 1, queue_timeout: 1m}}
routes: [{name: pool, match: {path: /pool}, pool: narrow}, {name: policy, pool: wide}]
policies: [{name: paced, routes: [policy], limit: 1, window: 50s, action: queue, max_wait: 1m}]
`, map[string]string{"up": up.Addr})
		holder := w.Get(t, "/pool")
		w.Get(t, "/policy", "Connection: close").Read(10*time.Second, false)
		harness.Eventually(t, 10*time.Second, "the pool is full", func() bool { return w.Metric("weir_concurrency_inflight", "narrow") == 1 })
		for _, path := range []string{"/pool", "/policy"} {
			for _, size := range []int{30_000, 64 << 10} {
				c := harness.Dial(t, w.Addr("web"))
				c.Send(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", path, size, strings.Repeat("x", size)))
				harness.Eventually(t, 10*time.Second, "the POST waits", func() bool { return w.Metric("weir_connections") == 2 })
				c.C.Close()
				harness.Eventually(t, 10*time.Second, fmt.Sprint("weir drops ", size, " bytes for ", path), func() bool { return w.Metric("weir_connections") == 1 })
			}
		}
		holder.C.Close()
		if n := posts.Load(); n > 0 {
			harness.WrongCount(t, "the server got %d abandoned POSTs", n)
		}
	}
}

func TestBreakerSparesOnePageAndSaysWhenToRetry(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "@up"}], breaker: {failure_threshold: 5, timeout: 100s}}]
routes: [{name: all, pool: api}]
`, map[string]string{"up": statusServer(t)})
	s := &site{t: t, gateways: []*harness.Weir{w}}
	s.expect(1, "GET /", 200, 200)
	s.expect(12, "GET /reports/%d", 503, 503)
	s.expect(1, "GET /", 200, 200)

	began := time.Now()
	for _, page := range []string{"/cart", "/login", "/help"} {
		s.expect(2, "GET "+page, 503, 503)
	}
	resp, body := harness.Fetch(t, "GET", w.URL("/"), "")
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	if least := 100 - int(time.Since(began).Seconds()); seconds < least || seconds > 102 {
		t.Errorf("got %s with Retry-After %d, want %d to 102", resp.Status, seconds, least)
	}
	var refusal struct{ Error struct{ Message string } }
	if err := json.Unmarshal([]byte(body), &refusal); err != nil || refusal.Error.Message == "" {
		t.Errorf("the refusal has no error.message: %s", body)
	}
}
