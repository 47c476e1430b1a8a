package gateway

import (
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/tls"
)

// TestRouteDimensionInCondition: a condition that asks for the route before there is one must not make it absent for good.
func TestRouteDimensionInCondition(t *testing.T) {
	g := newGateway(t, "routes: [{name: a, match: {when: \"route == 'x' || request.path == '/a'\"}, respond: {body: x}}]\npolicies: [{name: p, dimensions: [route], limit: 1, window: 1h}]\n")
	newTrip("GET", "/a").run(g)
	if c := newTrip("GET", "/a").run(g); c.status != 429 {
		t.Errorf("status %d, want 429: the policy by route does not apply", c.status)
	}
}

// TestWhatRoutesGoByIsGuarded: by a parameter's value, or by its presence alone unless something else reads its value too.
func TestWhatRoutesGoByIsGuarded(t *testing.T) {
	g := newGateway(t, "dimensions: [{name: both, from: 'query:both'}]\nroutes:\n"+
		"  - {name: a, match: {query: [{name: there}]}, respond: {body: x}}\n"+
		"  - {name: b, match: {query: [{name: value, value: '1'}]}, respond: {body: x}}\n"+
		"  - {name: c, match: {query: [{name: regex, regex: '1'}]}, respond: {body: x}}\n"+
		"  - {name: d, match: {query: [{name: both}]}, respond: {body: x}}\n")
	f := func(query, want string) {
		t.Helper()
		r, _ := request.Parse(g.Snapshot().Rules, new(tls.Conn), "GET /?"+query+" HTTP/1.1\r\nHost: a\r\n\r\n")
		if got := r.Ambiguity(); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	for _, name := range []string{"there", "value", "regex", "both"} {
		f("["+name+"]=1", "query parameter "+name+" is written in an ambiguous form that only some servers recognize")
		want := "query parameter " + name + " appears more than once with different values"
		if name == "there" {
			want = ""
		}
		f(name+"=1&"+name+"=2", want)
	}
	f("other[]=1&other=2", "")
}

// TestPriorities: a request has the priority of its route, or what it says itself where the route lets it; policies only raise it.
func TestPriorities(t *testing.T) {
	g := newGateway(t, `dimensions: [{name: vip, from: "header:x-vip"}]
pools: [{name: api, endpoints: [{address: "`+obeying(t, "a")+`"}]}]
routes:
  - {name: batch, match: {path: "/batch/*"}, pool: api, priority: low}
  - {name: asked, match: {path: "/asked/*"}, pool: api, priority: {from: "header:x-priority", default: high}}
  - {name: rest, pool: api}
policies: [{name: vips, dimensions: [vip], limit: 1000, priority: high}]
`)
	var got string
	afterServe(g, func(x *exchange, _ verdict.Verdict) { got = x.request.Priority.String() })
	f := func(path, vip, asked, want string) {
		t.Helper()
		c := newTrip("GET", path, "X-Vip: "+vip, "X-Priority: "+asked).run(g)
		if got != want || c.status != 200 {
			t.Errorf("%s vip=%q asked=%q: %s, status %d; want %s", path, vip, asked, got, c.status, want)
		}
	}
	f("/", "", "", "normal")
	f("/", "", "critical", "normal")
	f("/", "1", "", "high")
	f("/batch/x", "", "", "low")
	f("/batch/x", "", "critical", "low")
	f("/batch/x", "1", "", "high")
	f("/asked/x", "", "", "high")
	f("/asked/x", "", "low", "low")
	f("/asked/x", "", "Critical", "critical")
	f("/asked/x", "", "huge", "high")
	f("/asked/x", "1", "low", "high")
	f("/asked/x", "1", "critical", "critical")
}

// TestHold: the seat of a route that holds it for the headers is free while the answer is sent, and no seat is given back twice.
func TestHold(t *testing.T) {
	g := newGateway(t, `pools: [{name: api, endpoints: [{address: "`+obeying(t, "a")+`"}]}]
routes:
  - {name: events, match: {path: "/events"}, pool: api, hold: headers}
  - {name: rest, pool: api}
`)
	seats := func() int { return g.Snapshot().Pools.Views()[0].InUse }
	f := func(path string, want int) {
		t.Helper()
		c := newTrip("GET", path, "X-A: long")
		during := -1
		c.onWrite = func() { during = max(during, seats()) }
		c.run(g)
		if after := seats(); during != want || after != 0 {
			t.Errorf("%s: %d seats in use while the answer is sent, want %d; %d after", path, during, want, after)
		}
	}
	f("/events", 0)
	f("/rest", 1)
}

func TestStreamWithoutASeatLeavesRoomAtTheEndpoint(t *testing.T) {
	g := newGateway(t, `pools: [{name: api, endpoints: [{address: "`+obeying(t, "a")+`"}], connections: {max: 1}}]
routes:
  - {name: events, match: {path: "/events"}, pool: api, hold: headers}
  - {name: rest, pool: api}
`)
	stream, other := newTrip("GET", "/events", "X-A: long"), newTrip("GET", "/rest")
	stream.onWrite = sync.OnceFunc(func() { other.run(g) })
	if stream.run(g); other.status != 200 {
		t.Errorf("a request beside the stream gets %d", other.status)
	}
}

// A route's fallback replaces a refusal for the reasons it names, and for no other.
func TestFallback(t *testing.T) {
	a, b := obeying(t, "a"), obeying(t, "b")
	f := func(name, route, first string, c *trip, status, atSpare int) {
		t.Helper()
		g := newGateway(t, "pools:\n  - {name: api, retry: {attempts: 1}, endpoints: [{address: '"+first+"'}]}\n"+
			"  - {name: spare, retry: {attempts: 1}, endpoints: [{address: '"+b+"'}]}\nroutes: ["+route+"]")
		if c.run(g); c.status != status || attemptsAt(g, 0) != 1 || attemptsAt(g, 1) != atSpare {
			t.Errorf("%s: status %d after %d and %d attempts, want %d after 1 and %d", name, c.status, attemptsAt(g, 0), attemptsAt(g, 1), status, atSpare)
		}
	}
	text := `{name: r, pool: api, fallback: {on: [timeout, breaker_open], respond: {status: 200, body: later}}}`
	spare := `{name: r, pool: api, fallback: {on: [upstream_error, no_endpoint], pool: spare}}`
	f("a reason it names", "{timeout: 20ms, "+text[1:], a, newTrip("GET", "/", "X-A: hang"), 200, 0)
	f("another reason", text, a, newTrip("GET", "/", "X-A: reset"), 502, 0)
	f("a pool", spare, a, newTrip("GET", "/", "X-A: reset"), 200, 1)
	f("a pool that fails too", spare, a, newTrip("GET", "/", "X-A: reset", "X-B: reset"), 502, 1)
	f("may have been acted on", spare, a, newTrip("POST", "/", "X-A: reset"), 502, 0)
	f("not sent", spare, closedPort(t), newTrip("POST", "/"), 200, 1)
	f("a body that is gone", spare, a, newTrip("GET", "/", "X-A: reset").streamed(), 502, 0)
}

// The client sees nothing of a response that is retried, and its connection is not left open.
func TestRetriedResponseIsDiscarded(t *testing.T) {
	var tries atomic.Int32
	closed := make(chan struct{})
	h := func(w http.ResponseWriter, r *http.Request) {
		if tries.Add(1) > 1 {
			io.WriteString(w, "second")
			return
		}
		w.WriteHeader(503)
		io.WriteString(w, "first")
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
		close(closed)
	}
	g := newGateway(t, poolYAML("    retry: {attempts: 2, on: ['503']}\n", endpoint(t, "http1", h), endpoint(t, "http1", h))+"routes: [{name: all, pool: api}]")
	if c := newTrip("GET", "/").run(g); c.status != 200 || c.body != "second" || !c.whole || everythingBack(g) != nil {
		t.Errorf("%q, %v", &c.out, everythingBack(g))
	}
	select {
	case <-closed:
	case <-time.After(5 * time.Second):
		t.Error("the first response is still open")
	}
}

// Under load, requests are shed by priority. They cost nothing and are told when to come back. Afterwards all is as before.
func TestShed(t *testing.T) {
	g := newGateway(t, `pools: [{name: api, endpoints: [{address: "`+obeying(t, "a")+`"}]}]
routes: [{name: vital, match: {path: "/vital"}, pool: api, priority: critical}, {name: rest, pool: api}]
policies: [{name: p, limit: 100, window: 1h}]
backpressure:
  signals: {cpu: off, memory: off, queue_delay: off, inflight: 4}
  load_shedding: {}
  degrade: [{at: 0.8, disable: [retries, ratelimit_headers]}]
`)
	at := mono.Now()
	overload := func(n int, d time.Duration) {
		defer takeSeats(t, g, n)()
		for end := at.Add(d); at < end; at = at.Add(load.TickEvery) {
			g.Pools.Load.Tick(at)
		}
	}
	overload(16, 10*time.Second)
	shed := 0
	for range 400 {
		c := newTrip("GET", "/").run(g)
		if c.status == 200 {
			continue
		}
		shed++
		if after, _ := strconv.Atoi(c.header.Get("Retry-After")); c.status != 503 || after < 1 || c.header.Get("Weir-Reason") != "shed" {
			t.Fatalf("%q", &c.out)
		}
	}
	if shed < 350 {
		t.Errorf("%d of 400 shed at four times the full load", shed)
	}
	if c := newTrip("GET", "/vital").run(g); c.status != 200 || c.header.Get("RateLimit") != "" {
		t.Errorf("a critical request under load: %q", &c.out)
	}
	overload(0, 15*time.Second)
	for range 5 {
		if c := newTrip("GET", "/").run(g); c.status != 200 || c.header.Get("RateLimit") == "" {
			t.Errorf("after the load: %q", &c.out)
		}
	}
	if st := g.spending()["p"]; st.Allowed-st.Refunded != uint64(400-shed+1+5) || st.Refused > 0 {
		t.Errorf("%d charged and %d given back: shed requests were charged", st.Allowed, st.Refunded)
	}
}

// An adaptive limit rises with demand, falls while its route's pool is full, and then recovers.
func TestAdaptiveFollowsItsPool(t *testing.T) {
	g := newGateway(t, `pools: [{name: api, connections: {max: 4}, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: quick, match: {path: /}, respond: {status: 204}}, {name: all, pool: api}]
policies: [{name: p, algorithm: adaptive, limit: 100, burst: 10}]
`)
	at := mono.Now()
	f := func(what string, requests int, least, most float64) {
		t.Helper()
		for range 60 {
			for range requests {
				g.Snapshot().Check(policy.CheckQuestion{Tokens: 1})
			}
			at = at.Add(500 * time.Millisecond)
			g.Policies.Tick(at, 0)
		}
		if got := g.Snapshot().Policies.Stats()[0].Factor; got < least || got > most {
			t.Errorf("%s: factor %v", what, got)
		}
	}
	f("high demand", 200, 1.9, limiter.MaxFactor)
	leave := takeSeats(t, g, 4)
	f("all seats in use", 0, 0, 1.1*limiter.MinFactor)
	leave()
	f("calm", 0, 0.95, 1.05)
}
