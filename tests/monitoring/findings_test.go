package monitoring

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// sendSteadily starts so many requests a second until the test ends, and passes each status to count. It is 0 without a response.
func sendSteadily(t *testing.T, rate int, timeout time.Duration, url func(i int) string, count func(status int), fields ...string) {
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{MaxIdleConnsPerHost: 100}}
	var running sync.WaitGroup
	t.Cleanup(func() {
		running.Wait()
		client.CloseIdleConnections()
	})
	running.Go(func() {
		tick := time.Tick(time.Second / time.Duration(rate))
		for i := 0; t.Context().Err() == nil; i++ {
			running.Go(func() {
				status := 0
				if resp, _, err := harness.TryFetch(client, "GET", url(i), "", fields...); err == nil {
					status = resp.StatusCode
				}
				count(status)
			})
			<-tick
		}
	})
}

func flood(w *harness.Weir, rate int, path string, timeout time.Duration, fields ...string) {
	sendSteadily(w.T.(*testing.T), rate, timeout, func(int) string { return w.URL(path) }, func(int) {}, fields...)
}

func decode(w *harness.Weir, path string, into any) {
	_, body := w.Admin("GET", "/api/v1/"+path, "")
	harness.NoError(w.T, json.Unmarshal([]byte(body), into))
}

// numberIn returns the number that a pattern's group matches, or NaN.
func numberIn(text, pattern string) float64 {
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		return math.NaN()
	}
	n, _ := strconv.ParseFloat(found[1], 64)
	return n
}

func TestEveryViewOfAnOverloadAgreesWithItsClients(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(200 * time.Millisecond) })
	config := strings.Replace(harness.FleetConfig, "respond: {body: ok}", "pool: api", 1) + fmt.Sprintf(`
pools: [{name: api, endpoints: [{address: %q}], connections: {max: 4, scope: cluster, queue: 8}}]
backpressure: {queue: {by: user}}
`, up.Addr)
	f := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin)
	var shed atomic.Int64
	count := func(status int) {
		if status == http.StatusServiceUnavailable {
			shed.Add(1)
		}
	}
	spread := func(i int) string { return f.Nodes[i%3].URL("/") }
	sendSteadily(t, 70, 10*time.Second, spread, count, "X-User: flood")
	sendSteadily(t, 3, 10*time.Second, spread, count, "X-User: quiet")
	inMetrics := func() (sum float64) {
		for _, w := range f.Nodes {
			sum += w.Metric("weir_refusals_total")
		}
		return sum
	}

	time.Sleep(8 * time.Second)
	began, shedBefore, metricBefore := time.Now(), shed.Load(), inMetrics()
	time.Sleep(30 * time.Second)
	seconds := time.Since(began).Seconds()
	want := float64(shed.Load()-shedBefore) / seconds
	got := map[string]float64{"the metrics": (inMetrics() - metricBefore) / seconds}

	w := f.Nodes[1]
	var pools []struct {
		Shedding map[string]float64
		Recent   struct{ Shed float64 }
	}
	var history struct {
		NoRoom []float64 `json:"no_room"`
	}
	decode(w, "pools", &pools)
	decode(w, "history", &history)
	status := w.Printed("status")
	got["the console's pools"] = pools[0].Shedding["normal"]
	got["the console's last 30 s"] = pools[0].Recent.Shed / 30
	for _, rate := range history.NoRoom[len(history.NoRoom)-3:] {
		got["the console's chart"] += rate / 3
	}
	got["the status's problem"] = numberIn(status, `is shedding ([\d.]+) requests per second`)
	got["the status's tenants"] = numberIn(status, `(?m)^api +flood .* ([\d.]+)$`)
	got["the status's routes"] = numberIn(status, `(?m)^route all .* (\d+)$`) / 30
	got["weir backpressure"] = numberIn(w.Printed("backpressure"), `([\d.]+)/s normal`)
	got["weir routes"] = numberIn(w.Printed("routes"), `(?m)^all .* (\d+)$`) / 30
	for view, rate := range got {
		t.Logf("%s: %.1f", view, rate)
		if math.IsNaN(rate) || math.Abs(rate-want) > want/10 {
			t.Errorf("%s: %.1f shed requests a second, but the clients counted %.1f", view, rate, want)
		}
	}
	if !strings.Contains(status, "Tenant flood accounts") {
		t.Errorf("the status doesn't name the tenant:\n%s", status)
	}
	t.Logf("the clients counted %.1f", want)
}

// startPaged returns a gateway that posts some kinds of alerts to one receiver, and all default ones to another.
func startPaged(t *testing.T, kinds, config string, vars map[string]string) (w *harness.Weir, listed, all *harness.LockedBuffer) {
	listed, all = new(harness.LockedBuffer), new(harness.LockedBuffer)
	receiver := func(into *harness.LockedBuffer) string {
		return harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(into, r.Body) }).Addr
	}
	return harness.Start(t, harness.Base+config+fmt.Sprintf(`
listeners: [{name: web, address: "@web"}]
alerts:
  after: 3s
  receivers: [{name: pager, type: slack, url: "http://%s/", kinds: [%s]}, {name: chat, type: slack, url: "http://%s/"}]
`, receiver(listed), kinds, receiver(all)), vars), listed, all
}

func TestDeadServerPagesButAShortOutageDoesNot(t *testing.T) {
	t.Parallel()
	w, pager, _ := startPaged(t, "pool_down", `
pools: [{name: dead, endpoints: [{address: "@dead"}]}, {name: idle, endpoints: [{address: "@idle"}]}]
routes: [{name: idle, match: {path: /idle}, pool: idle}, {name: dead, pool: dead}]
`, map[string]string{"dead": harness.FreeAddr(t), "idle": harness.FreeAddr(t)})
	for range 20 {
		harness.Fetch(t, "GET", w.URL("/idle"), "")
	}
	time.Sleep(2 * time.Second)
	flood(w, 10, "/", time.Second)
	harness.Eventually(t, 30*time.Second, "pool_down is sent", func() bool { return strings.Contains(pager.String(), "pool dead") })
	if strings.Contains(pager.String(), "pool idle") {
		t.Errorf("a burst of failures has paged: %s", pager.String())
	}
	for _, command := range []string{"status", "pools"} {
		if out := w.Printed(command); !regexp.MustCompile(`(?m)^dead +\S+ +down `).MatchString(out) {
			t.Errorf("weir %s doesn't call the server down:\n%s", command, out)
		}
	}
}

func TestLimitViolationsReachOnlyTheReceiverThatAsks(t *testing.T) {
	t.Parallel()
	w, pager, chat := startPaged(t, "limit_exceeded", `
dimensions: [{name: user, from: "header:x-user"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: per-user, dimensions: [user], limit: 2, window: 1s}]
`, nil)
	for range 20 {
		harness.Fetch(t, "GET", w.URL("/"), "", "X-User: burst")
	}
	time.Sleep(2 * time.Second)
	flood(w, 10, "/", time.Second, "X-User: importer")
	harness.Eventually(t, 30*time.Second, "limit_exceeded is sent", func() bool { return strings.Contains(pager.String(), "importer") })
	if strings.Contains(pager.String(), "burst is") || chat.String() != "" {
		t.Errorf("the pager got %s, and the chat %q; want only the lasting violation, and only at the pager", pager.String(), chat.String())
	}
}

func TestRedisOutageIsOneEntry(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
redis: {addresses: ["@redis"]}
routes: [{name: all, respond: {body: ok}}]
policies: [{name: strict, limit: 100, window: 1s, scope: strict, on_outage: closed}]
`, map[string]string{"redis": harness.FreeAddr(t)})
	flood(w, 10, "/", time.Second)
	var lines []string
	harness.Eventually(t, 40*time.Second, "the route's failures are reported", func() bool {
		lines = regexp.MustCompile(`(?m)^(problem|warning|notice): .*`).FindAllString(w.Printed("status"), -1)
		time.Sleep(time.Second)
		return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "Route all") })
	})
	if len(lines) != 1 || !strings.HasPrefix(lines[0], "problem: Redis") {
		t.Errorf("got %q, want one entry about Redis", lines)
	}
}

func TestClientsThatLeaveAPolicysQueueAreReported(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: partner, limit: 1, window: 1s, action: queue, max_wait: 30s}]
`, nil)
	flood(w, 10, "/", 500*time.Millisecond)
	w.AwaitHeadline(30*time.Second, "1 Clients of policy partner are giving up")
}

func TestRejectedClientCertificateIsNamed(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http1", "h2"} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			up := httptest.NewUnstartedServer(http.NotFoundHandler())
			up.EnableHTTP2 = protocol == "h2"
			up.Config.ErrorLog = log.New(io.Discard, "", 0)
			up.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, MaxVersion: version}
			up.StartTLS()
			t.Cleanup(up.Close)
			cert, key := harness.NewAuthority(t).Issue("client", "client.test")
			w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: api, protocol: "@protocol", endpoints: [{address: "@up"}], tls: {enabled: true, insecure_skip_verify: true, cert: "@cert", key: "@key"}}]
routes: [{name: all, pool: api}]
`, map[string]string{"up": up.Listener.Addr().String(), "cert": cert, "key": key, "protocol": protocol})
			flood(w, 5, "/", time.Second)
			defer w.AwaitHeadline(30*time.Second, "2 .*client certificate")
		}
	}
}

func TestFullPoolLeadsTheServiceThatCallsIt(t *testing.T) {
	t.Parallel()
	inner := harness.FreeAddr(t)
	services := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 200}}
	t.Cleanup(services.CloseIdleConnections)
	shop := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			w.WriteHeader(500)
			return
		}
		resp, _, err := harness.TryFetch(services, "GET", "http://"+inner+"/stock", "", "Baggage: "+r.Header.Get("Baggage"))
		if err != nil || resp.StatusCode != 200 {
			w.WriteHeader(500)
		}
	})
	stock := harness.Serve(t, func(http.ResponseWriter, *http.Request) { time.Sleep(200 * time.Millisecond) })
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
service_calls: {listeners: [inner]}
pools:
  - {name: shop, endpoints: [{address: "@shop"}]}
  - {name: stock, endpoints: [{address: "@stock"}], connections: {max: 2, queue: 5}}
routes:
  - {name: stock, match: {path: /stock, listeners: [inner]}, pool: stock}
  - {name: broken, match: {path: /broken}, pool: shop}
  - {name: pages, pool: shop}
`, map[string]string{"inner": inner, "shop": shop.Addr, "stock": stock.Addr})
	flood(w, 30, "/", 5*time.Second)
	flood(w, 5, "/broken", 5*time.Second)
	want := regexp.MustCompile(`(?m)\A.*\nproblem: Pool stock is full.*As a result: Route pages is failing\.\nproblem: Route broken is failing.*server errors`)
	harness.Eventually(t, 40*time.Second, "the pool carries only the route that calls it", func() bool {
		time.Sleep(time.Second)
		return want.MatchString(w.Printed("status"))
	})
}

func TestStatusNoticesAConnectionAtItsLimitOfStreams(t *testing.T) {
	t.Parallel()
	end := make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		http.NewResponseController(w).Flush()
		select {
		case <-end:
		case <-r.Context().Done():
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {streams: 3}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": up.Addr})
	client := harness.H2(t)
	for range 3 {
		resp, err := client.Get(w.URL("/"))
		harness.NoError(t, err)
		defer resp.Body.Close()
	}
	const notice = "listener web has 1 connection at limits.streams"
	harness.Eventually(t, 30*time.Second, "the status has the notice", w.StatusShows(notice))
	close(end)
	w.AwaitStatus(notice, false)
}
