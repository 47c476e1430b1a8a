package overload

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const chainConfig = harness.Base + `
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure: {queue: {by: tenant, weights: [{value: acme, weight: 4}]}}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes:
  - {name: pay, match: {path: /pay}, pool: api, priority: critical}
  - {name: fixed, match: {path: /fixed}, pool: api, priority: normal}
  - {name: vendor, match: {path: /vendor}, pool: api, request: {remove: [baggage]}}
  - {name: private, match: {path: /private}, pool: api, request: {remove: [correlation-context]}}
  - {name: cached, match: {path: /cached}, pool: api, cache: {enabled: true, ttl: 1h}}
  - {name: all, pool: api}
`

func TestCallsInheritOnlyAtTheirListener(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "baggage")
		fmt.Fprintf(w, "%s|%s", r.Header.Get("Weir-Priority"), strings.Join(r.Header["Baggage"], "&"))
	})
	vars := map[string]string{"up": up.Addr}
	edge := harness.Start(t, chainConfig+"service_calls: {}", vars)
	inner := harness.Start(t, chainConfig+"service_calls: {listeners: [inner]}", vars)
	expect := func(w *harness.Weir, listener, path, want string, fields ...string) string {
		t.Helper()
		_, got := harness.Fetch(t, "GET", "http://"+w.Addr(listener)+path, "", fields...)
		if !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("%s at %s with %q: the server got %q, want %s", path, listener, fields, got, want)
		}
		_, baggage, _ := strings.Cut(got, "|")
		return baggage
	}
	const member = `weir=[\w-]{32}`
	paying := expect(edge, "web", "/pay", `critical\|`+member+",a=1,b=2", "X-Tenant: acme", "Baggage: a=1, weir=x", "Baggage: b=2")
	expect(inner, "inner", "/", `critical\|`+paying, "Baggage: "+paying)
	expect(inner, "inner", "/fixed", `\|`+member+",a=1,b=2", "Baggage: "+paying)
	expect(inner, "inner", "/vendor", `critical\|`, "Baggage: "+paying)
	expect(inner, "inner", "/", `\|`+member, "Baggage: weir=x")
	expect(inner, "inner", "/", `\|`+member)
	if replaced := expect(inner, "web", "/", `\|`+member+",a=1,b=2", "Baggage: "+paying); replaced == paying {
		t.Error("an outer listener has kept the client's member")
	}
	for state, want := range map[string]float64{"inherited": 3, "malformed": 1, "missing": 1, "expired": 0} {
		if got := inner.Metric("weir_service_calls_total", state); got != want {
			t.Errorf("%v calls count as %s, want %v", got, state, want)
		}
	}
	question := fmt.Sprintf(`{"url": "/", "listener": "inner", "headers": {"baggage": %q}}`, paying)
	inner.APIShows("POST", "explain", question, 200, `"member": "inherited"`, `"priority": "critical"`, `"weight": 4`)

	const dotNet = "Correlation-Context: tenant=acme, weir=x"
	expect(edge, "web", "/", `\|`+member+",tenant=acme", dotNet)
	expect(edge, "web", "/private", `\|`+member, dotNet)
	expect(edge, "web", "/", `\|`+member+",a=1", "Baggage: broken, b=100%, c="+strings.Repeat("x", 8170)+", a=1")

	stored := expect(edge, "web", "/cached", `\|`+member+",user=ann", "Baggage: user=ann")
	expect(edge, "web", "/cached", `\|`+stored, "Baggage: user=ann")
	expect(edge, "web", "/cached", `\|`+member+",user=bob", "Baggage: user=bob")

	expect(harness.Start(t, chainConfig, vars), "web", "/", `\|a=1, weir=x&b=2`, "Baggage: a=1, weir=x", "Baggage: b=2")
}

func TestLongStatusSaysThatCallsInheritNothing(t *testing.T) {
	need.Long(t)
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Baggage")) })
	start := func() *harness.Weir {
		return harness.Start(t, chainConfig+"service_calls: {listeners: [inner]}", map[string]string{"up": up.Addr})
	}
	call := func(w *harness.Weir, times int, fields ...string) {
		for range times {
			harness.Fetch(t, "GET", "http://"+w.Addr("inner"), "", fields...)
		}
	}
	hasNotice := func(w *harness.Weir) bool {
		_, _, text := w.API("GET", "/api/v1/status", "", 200)
		return strings.Contains(text, "calls_inherit_nothing")
	}
	cronJob := start()
	call(cronJob, 5)
	w := start()
	call(w, 40)
	harness.Eventually(t, time.Minute, "the status has the notice", func() bool { return hasNotice(w) })
	if hasNotice(cronJob) {
		t.Error("a cron job's five calls cause the notice")
	}
	_, baggage := harness.Fetch(t, "GET", w.URL("/"), "")
	call(w, 40, "Baggage: "+baggage)
	harness.Eventually(t, time.Minute, "the notice clears", func() bool { return !hasNotice(w) })
}

func TestOnlyOrdinaryDeparturesMakeCallsImpatient(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "hang" {
			<-r.Context().Done()
		}
		fmt.Fprint(w, r.Header.Get("Baggage"))
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
service_calls: {listeners: [inner]}
pools: [{name: api, endpoints: [{address: "@up"}]}]
routes: [{name: poll, match: {path: /poll}, pool: api, hold: request}, {name: all, pool: api}]
`, map[string]string{"up": up.Addr})
	leave := func(path string, fields ...string) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				_, _, _ = harness.TryFetch(&http.Client{Timeout: time.Second}, "GET", w.URL(path+"?hang"), "", fields...)
			})
			time.Sleep(200 * time.Millisecond)
		}
		all.Wait()
	}
	isImpatient := func() bool {
		_, baggage := harness.Fetch(t, "GET", w.URL("/"), "")
		_, _, text := w.API("POST", "/api/v1/explain", fmt.Sprintf(`{"url": "/", "listener": "inner", "headers": {"baggage": %q}}`, baggage), 200)
		return strings.Contains(text, `"impatient": true`)
	}
	leave("/poll")
	leave("/", "Accept: text/event-stream")
	if isImpatient() {
		t.Error("long polls or streams count as clients that give up")
	}
	leave("/")
	harness.Eventually(t, 3*time.Second, "calls learn that clients give up", isImpatient)
}

// A page makes three calls to a service that can serve half the pages. Without service_calls, almost none is served in time.
func TestFloodDoesNotCascade(t *testing.T) {
	t.Parallel()
	got := floodShop(t, withServiceCalls, 160)
	if got.useful < got.done*3/4 || got.useful == 0 || got.unpaid > 1 {
		t.Errorf("%d of %d calls were for served pages, and %d checkouts failed; want three quarters, and at most 1", got.useful, got.done, got.unpaid)
	}
}

// TestLongCascadeFigures records a table for `make bench-queues`.
func TestLongCascadeFigures(t *testing.T) {
	need.Long(t)
	const pages = 400
	useful := map[string]float64{}
	for _, c := range []struct{ name, setting string }{{"without `service_calls`", ""}, {"with `service_calls`", withServiceCalls}} {
		got := floodShop(t, c.setting, pages)
		useful[c.setting] = float64(got.useful) / got.capacity
		harness.Record(t, "Calls between services", "weir | the service's capacity that reaches clients | checkouts served",
			c.name, share(useful[c.setting]), share(1-float64(got.unpaid)/(pages/10)))
	}
	if with, without := useful[withServiceCalls], useful[""]; with < 0.75 || without > with/2 {
		t.Errorf("%s of the capacity reaches clients, and %s without service_calls; want three quarters, and under half of that", share(with), share(without))
	}
}

const withServiceCalls = "service_calls: {listeners: [inner]}"

// shopResult counts what happened after the warm-up of floodShop.
type shopResult struct {
	capacity     float64 // calls that the stock service could have served
	done, useful int64   // calls that it has served, and those for pages that reached their client
	unpaid       int64   // checkouts that failed
}

// floodShop asks a shop for twice the pages that its stock service can serve.
func floodShop(t *testing.T, setting string, pages int) shopResult {
	t.Helper()
	const workers, callTime, calls = 4, 100 * time.Millisecond, 3
	inner := harness.FreeAddr(t)
	services := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 200}}
	defer services.CloseIdleConnections()
	shop := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		for range calls {
			resp, _, err := harness.TryFetch(services, "GET", "http://"+inner+"/stock", "", "Baggage: "+r.Header.Get("Baggage"))
			if err != nil || resp.StatusCode != 200 {
				w.WriteHeader(500)
				return
			}
		}
	})
	var work atomic.Int64
	stock := harness.Serve(t, func(http.ResponseWriter, *http.Request) {
		time.Sleep(callTime)
		work.Add(1)
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
pools:
  - {name: shop, endpoints: [{address: "@shop"}], connections: {max: 200, on_disconnect: finish}}
  - {name: stock, endpoints: [{address: "@stock"}], connections: {max: 4}}
routes:
  - {name: stock, match: {path: /stock, listeners: [inner]}, pool: stock}
  - {name: pay, match: {path: /pay}, pool: shop, priority: critical}
  - {name: pages, pool: shop}
`+setting, map[string]string{"inner": inner, "shop": shop.Addr, "stock": stock.Addr})

	clients := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 100}}
	defer clients.CloseIdleConnections()
	const warmUp = 160
	var served, unpaid atomic.Int64
	var all sync.WaitGroup
	var workBefore int64
	var begin time.Time
	for i := range warmUp + pages {
		time.Sleep(calls * callTime / workers / 2)
		if i == warmUp {
			workBefore = work.Load()
			begin = time.Now()
		}
		path := "/"
		if i%10 == 0 {
			path = "/pay"
		}
		all.Go(func() {
			resp, _, err := harness.TryFetch(clients, "GET", w.URL(path), "")
			switch ok := err == nil && resp.StatusCode == 200; {
			case i < warmUp:
			case ok:
				served.Add(1)
			case path == "/pay":
				unpaid.Add(1)
			}
		})
	}
	capacity := workers * float64(time.Since(begin)) / float64(callTime)
	all.Wait()
	return shopResult{capacity: capacity, done: work.Load() - workBefore, useful: calls * served.Load(), unpaid: unpaid.Load()}
}

// TestLongPriorityCrossesNodeServices sends a request over three hops, through services with OpenTelemetry's default settings.
func TestLongPriorityCrossesNodeServices(t *testing.T) {
	need.Long(t)
	t.Parallel()
	inner := harness.FreeAddr(t)
	harness.InstallNodeApp(t, "otel")
	relay := harness.StartScript(t, []string{"NEXT_HOP=http://" + inner}, "node", "testdata/otel/relay.js")
	last := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %s", r.Header.Get("Weir-Priority"), r.Header.Get("Baggage"))
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
service_calls: {listeners: [inner]}
pools: [{name: relay, endpoints: [{address: "@relay"}]}, {name: last, endpoints: [{address: "@last"}]}]
routes:
  - {name: last, match: {path: /last}, pool: last}
  - {name: pay, match: {path: "/pay/*"}, pool: relay, priority: critical}
  - {name: relay, pool: relay}
`, map[string]string{"inner": inner, "relay": relay, "last": last.Addr})
	_, got := harness.Fetch(t, "GET", w.URL("/pay/second/third/last"), "", "Baggage: user=a%20b")
	member := regexp.MustCompile(`^critical (weir=[\w-]{32}),user=a%20b$`).FindStringSubmatch(got)
	if member == nil || w.Metric("weir_service_calls_total", "inherited") != 3 {
		t.Fatalf("after three hops, the server got %q", got)
	}
	forged := "Baggage: " + strings.Replace(member[1], "weir", "we%69r", 1)
	if _, got = harness.Fetch(t, "GET", w.URL("/first/last"), "", forged); strings.HasPrefix(got, "critical") {
		t.Errorf("a client has forged its priority: %q", got)
	}
}
