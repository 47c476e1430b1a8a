package overload

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongCheckClients has 10,000 clients keep their connections. Each is served twice, and probes and scrapes get through.
func TestLongCheckClients(t *testing.T) {
	need.Long(t)
	if testing.Short() || harness.Raced {
		t.Skip("10,000 connections") // not parallel, as this process has only so many files
	}
	w := harness.Start(t, harness.OnePool+"policies: [{name: each, dimensions: [key], limit: 100}]\n", nil)
	conns := make([]net.Conn, 10000)
	t.Cleanup(func() {
		for _, c := range conns {
			if c != nil {
				_ = c.Close()
			}
		}
	})
	check := func(i int, br *bufio.Reader) (err error) {
		if conns[i] == nil {
			if conns[i], err = net.DialTimeout("tcp", w.Addr("admin"), 10*time.Second); err != nil {
				return err
			}
		}
		const request = "POST /api/v1/check HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n" +
			"Content-Length: 15\r\n\r\n" + `{"key":"%05d"}`
		_ = conns[i].SetDeadline(time.Now().Add(20 * time.Second))
		_, _ = fmt.Fprintf(conns[i], request, i) // the read tells
		br.Reset(conns[i])
		if resp := harness.ReadResponse(br, false); resp.Status != http.StatusOK {
			return fmt.Errorf("%+v", resp)
		}
		return nil
	}
	for range 2 {
		const workers = 8
		var wg sync.WaitGroup
		for first := range workers {
			wg.Go(func() {
				br := bufio.NewReader(nil)
				for i := first; i < len(conns) && !t.Failed(); i += workers {
					if err := check(i, br); err != nil {
						t.Errorf("client %d: %v", i, err)
					}
				}
			})
		}
		wg.Wait()
		for _, path := range []string{"/livez", "/readyz", "/metrics"} {
			if resp := harness.Dial(t, w.Addr("admin")).Ask("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n"); resp.Status != http.StatusOK {
				t.Errorf("%s: %+v", path, resp)
			}
		}
	}
	t.Logf("the gateway takes %d MiB", w.RSS()>>20)
}

// TestBrokenHealthCheck keeps the only endpoint in use while it answers requests.
func TestBrokenHealthCheck(t *testing.T) {
	t.Parallel()
	var maintenance atomic.Bool
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" || maintenance.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	w := harness.Start(t, strings.Replace(harness.OnePool, `"@up"}]`, `"@up"}], health: {active: {path: /healthz}}`, 1),
		map[string]string{"up": up.Addr})
	harness.Eventually(t, 10*time.Second, "the probes fail", func() bool {
		_, pools := w.Admin("GET", "/api/v1/pools", "")
		return strings.Contains(pools, "status 503; the endpoint still receives requests")
	})
	v := harness.Visitor{Weir: w, HTTP: w.Client(), Origin: w.URL("")}
	v.Expect("GET /", http.StatusOK)
	maintenance.Store(true)
	harness.Eventually(t, 20*time.Second, "the endpoint is out", func() bool {
		resp, _ := v.Ask("GET", "/")
		return harness.ReasonOf(resp) == "no_endpoint"
	})
}

// TestNetworkLoad overfills a link of 1 KiB a second, which here is loopback.
func TestNetworkLoad(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say(strings.Repeat("x", 10000)))
	w := harness.Start(t, harness.OnePool+"backpressure: {signals: {cpu: off, memory: off, network: 1KiB}, load_shedding: {}}\n",
		map[string]string{"up": up.Addr})
	v := harness.Visitor{Weir: w, HTTP: w.Client(), Origin: w.URL("")}
	harness.Eventually(t, 10*time.Second, "requests are shed", func() bool {
		resp, _ := v.Ask("GET", "/")
		return harness.ReasonOf(resp) == "shed"
	})
	if load := w.Metric("weir_load", `signal="network"`); load < 1 {
		t.Errorf("the network's load is %v", load)
	}
}

// TestLongServerThatRefuses runs the guide's overload recipe before a server with four workers, at three times its capacity.
func TestLongServerThatRefuses(t *testing.T) {
	need.Long(t)
	t.Parallel()
	workers := make(chan struct{}, 4)
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		select {
		case workers <- struct{}{}:
			time.Sleep(200 * time.Millisecond)
			<-workers
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "@up"}]}]
dimensions: [{name: tenant, from: "header:x-tenant", default: anonymous}]
backpressure: {concurrency: {algorithm: gradient}, queue: {by: tenant, max_wait: 1s}, load_shedding: {}}
routes:
  - {name: checkout, match: {path: /checkout/*}, pool: api, priority: critical}
  - {name: rest, pool: api}
`, map[string]string{"up": up.Addr})
	const perSecond, warmUp, critical = 60, 6, 60
	var served atomic.Int64
	var requests sync.WaitGroup
	tick := time.Tick(time.Second / perSecond)
	for i := -warmUp * perSecond; i < 10*critical; i++ {
		<-tick
		path := "/browse"
		if i%10 == 0 {
			path = "/checkout/1"
		}
		requests.Go(func() {
			resp, err := harness.PlainClient.Post(w.URL(path), "text/plain", nil)
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			if i >= 0 && i%10 == 0 && resp.StatusCode == http.StatusOK {
				served.Add(1)
			}
		})
	}
	requests.Wait()
	t.Logf("%d of %d critical requests were served", served.Load(), critical)
	if 100*served.Load() < 85*critical {
		t.Error("that is less than 85 %")
	}
}

func TestFailedProbesSwitchToAStandby(t *testing.T) {
	t.Parallel()
	primary := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}], health: {active: {path: /healthz}}}]
routes: [{name: all, pool: up, fallback: {on: [no_endpoint], respond: {status: 200, body: standby}}}]`, map[string]string{"up": primary.Addr})
	harness.Eventually(t, 10*time.Second, "the standby answers", func() bool {
		_, body := harness.Fetch(t, "GET", w.URL("/"), "")
		return body == "standby"
	})
}
