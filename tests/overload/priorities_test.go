package overload

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/harness"
)

// outlastingClient waits longer than a queue does by default.
var outlastingClient = &http.Client{Timeout: time.Minute, Transport: harness.PlainClient.Transport}

// mixedServer answers /hold only when it is released, and /slow after 300 ms. Every response has the request's Weir-Priority.
type mixedServer struct {
	t       *testing.T
	addr    string
	release chan struct{} // Each value ends one request.
	clients sync.WaitGroup
}

func serveMixed(t *testing.T) *mixedServer {
	s := &mixedServer{t: t, release: make(chan struct{})}
	s.addr = harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hold":
			select {
			case <-s.release:
			case <-r.Context().Done():
			}
		case "/slow":
			time.Sleep(300 * time.Millisecond)
		}
		fmt.Fprint(w, strings.Join(append(r.Header.Values("Weir-Priority"), r.Header.Values("Weir_Priority")...), ","))
	}).Addr
	return s
}

// hold sends n requests for /hold, and returns when the pool has admitted or queued them all.
func (s *mixedServer) hold(w *harness.Weir, n int) {
	s.t.Helper()
	requests := func() float64 { return w.Metric("weir_concurrency_inflight") + w.Metric("weir_queue_depth") }
	want := requests() + float64(n)
	for range n {
		s.clients.Go(func() { harness.TryFetch(outlastingClient, "GET", w.URL("/hold"), "") })
	}
	harness.Eventually(s.t, 5*time.Second, "the requests are in the pool", func() bool { return requests() == want })
}

func (s *mixedServer) releaseAll() {
	close(s.release)
	s.clients.Wait()
}

func TestCriticalRequestBehindLongOnes(t *testing.T) {
	t.Parallel()
	up := serveMixed(t)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 2}}]
routes:
  - {name: pay, match: {path: /pay}, pool: up, priority: critical}
  - {name: export, pool: up, priority: low}
`, map[string]string{"up": up.addr})
	defer up.releaseAll()
	up.hold(w, 2)

	paid := make(chan int, 1)
	go func() {
		if resp, _, err := harness.TryFetch(outlastingClient, "GET", w.URL("/pay"), ""); err == nil {
			paid <- resp.StatusCode
		}
		close(paid)
	}()
	harness.Eventually(t, 5*time.Second, "the critical request waits", func() bool { return w.Metric("weir_queue_depth") == 1 })
	if resp, _, err := harness.TryFetch(outlastingClient, "GET", w.URL("/export"), ""); err != nil || resp.StatusCode != 503 {
		t.Fatalf("an export that came later got %v (%v), want a timeout in the queue", resp, err)
	}
	up.release <- struct{}{}
	if status := <-paid; status != 200 {
		t.Fatalf("the critical request got %d after the queue's timeout", status)
	}

	if resp, _ := harness.Fetch(t, "GET", w.URL("/export"), ""); resp.StatusCode != 503 {
		t.Errorf("an export got %d, but the free permit is reserved", resp.StatusCode)
	}
	if resp, _ := harness.Fetch(t, "GET", w.URL("/pay"), ""); resp.StatusCode != 200 {
		t.Errorf("the next critical request got %d", resp.StatusCode)
	}
}

func TestPriorityReachesASecondTier(t *testing.T) {
	t.Parallel()
	up := serveMixed(t)
	secondTier := func(trusted string) *harness.Weir {
		return harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
trusted_proxies: [`+trusted+`]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: own, match: {path: /pay/own}, pool: up}
  - {name: all, pool: up, priority: {from: "header:Weir-Priority"}}
`, map[string]string{"up": up.addr})
	}
	second, wary := secondTier("127.0.0.0/8"), secondTier("192.0.2.0/24")
	first := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: second, endpoints: [{address: "@second"}]}]
routes:
  - {name: pay, match: {path: /pay/*}, pool: second, priority: critical}
  - {name: all, pool: second}
`, map[string]string{"second": second.Addr("web")})

	for _, tt := range []struct{ name, url, sent, want string }{
		{"both tiers", first.URL("/pay/card"), "low", "critical"},
		{"a forged value at the first tier", first.URL("/"), "critical", ""},
		{"a route that does not ask for it", first.URL("/pay/own"), "high", ""},
		{"a peer that is not trusted", wary.URL("/"), "critical", ""},
	} {
		if _, got := harness.Fetch(t, "GET", tt.url, "", "Weir-Priority: "+tt.sent, "Weir_Priority: "+tt.sent); got != tt.want {
			t.Errorf("%s: the endpoint got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestLatencyTargetAndRetryAfter(t *testing.T) {
	t.Parallel()
	up := serveMixed(t)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], connections: {max: 1, queue: 30, queue_timeout: 1m}}]
routes:
  - {name: slow, match: {path: /slow}, pool: up, latency_target: 100ms}
  - {name: search, match: {path: /search}, pool: up, latency_target: 4s}
  - {name: all, pool: up}
`, map[string]string{"up": up.addr})
	defer up.releaseAll()
	for _, path := range []string{"/slow", "/slow", "/search"} {
		if resp, _ := harness.Fetch(t, "GET", w.URL(path), ""); resp.StatusCode != 200 {
			t.Fatalf("an idle pool answered %s with %d", path, resp.StatusCode)
		}
	}

	// At over 250 ms for each request, the queue needs at least 7 s.
	up.hold(w, 31)
	for path, reason := range map[string]string{"/search": "queue_timeout", "/other": "queue_full"} {
		_, explained := w.Admin("POST", "/api/v1/explain", `{"url": "`+path+`"}`)
		resp, _ := harness.Fetch(t, "GET", w.URL(path), "")
		retry, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
		if resp.Header.Get("Weir-Reason") != reason || retry < 7 {
			t.Errorf("%s got %d %v, want %s and a Retry-After of at least 7", path, resp.StatusCode, resp.Header, reason)
		}
		var e struct{ Verdict string }
		if err := json.Unmarshal([]byte(explained), &e); err != nil || e.Verdict != reason {
			t.Errorf("explain says of %s: %s", path, explained)
		}
	}

	count := func(route, result string) float64 {
		return w.Metric("weir_latency_target_requests_total", `route="`+route+`"`, `result="`+result+`"`)
	}
	harness.Eventually(t, 5*time.Second, "the results are counted", func() bool {
		return count("slow", "missed") == 2 && count("search", "met") == 1 && count("search", "refused") == 1
	})
	type share struct{ Requests, Met int }
	var routes []struct {
		Name  string
		Share share `json:"latency_target_1m"`
	}
	w.DecodeAdmin("GET", "routes", &routes)
	want := map[string]share{"slow": {Requests: 2}, "search": {Requests: 2, Met: 1}}
	for _, r := range routes {
		if r.Share != want[r.Name] {
			t.Errorf("route %s shows %+v, want %+v", r.Name, r.Share, want[r.Name])
		}
	}
}
