package explain

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"weir/gateway/policy"
	"weir/gateway/pool"
)

const explainYAML = `
trusted_proxies: [192.0.2.0/24]
dimensions:
  - {name: user, from: "header:x-user"}
  - {name: session, from: "cookie:sid", default: none}
  - {name: page, from: "query:page"}
routes:
  - {name: posts, match: {path: "/a/*", methods: [POST]}, pool: api}
  - {name: beta, match: {headers: [{name: x-beta, value: "1"}]}, pool: api}
  - {name: org, match: {hosts: ["*.example.org"], path: "/a/:id"}, pool: api}
  - {name: page, match: {query: [{name: page, regex: "^[0-9]+$"}]}, pool: api}
  - {name: cel, match: {when: "user == 'u1' && request.path.startsWith('/a')"}, pool: api}
  - {name: text, match: {path: "/a"}, respond: {status: 203, body: x}}
  - {name: gone, match: {path: "/b/c"}, pool: ill}
  - {name: rest, match: {path: "~^/(a|b)"}, pool: api}
policies:
  - {name: all, limit: 60, window: 1000h}
  - {name: by-ip, dimensions: [ip], limit: 6, window: 1000h, burst: 8}
  - {name: by-user, dimensions: [user, session], limit: 5, window: 1000h}
  - {name: shadow, dimensions: [path], limit: 1, window: 1000h, mode: shadow}
  - {name: pages, dimensions: [page], limit: 2, window: 1000h, routes: [page, rest]}
  - {name: writes, limit: 4, window: 1000h, when: "request.method != 'GET'"}
`

// anyQuestion is a random request.
func anyQuestion(t *rapid.T) Question {
	pick := func(label string, list ...string) string { return rapid.SampledFrom(list).Draw(t, label) }
	q := Question{Method: pick("method", "GET", "HEAD", "POST", "DELETE"), Remote: "192.0.2.7", Header: http.Header{}}
	q.URL = "http://" + pick("host", "example.com", "api.example.org", "Example.ORG:8080", "example.org", "[::1]:80", "192.0.2.9") +
		pick("path", "", "/", "/a", "/a/b", "/a/./b", "/a//b", "/a/../b", "/b", "/b/%63", "/%61/x", "/c", "/a%2Fb", "/..", "/a%41", "/a/b/", "/b/c") +
		pick("query", "", "", "?page=1", "?page=x", "?page=2&page=3", "?a%20b=%zz", "?page=%31")
	for _, f := range [][]string{{"X-User", "u1", "u2", ""}, {"X-Beta", "1", "2"}, {"Cookie", "sid=s1", "a=b; sid=s2"},
		{"X-Forwarded-For", "198.51.100.1", "198.51.100.2, 192.0.2.8", "2001:db8::1", "2001:db8::2", "junk"}} {
		if rapid.Bool().Draw(t, f[0]) {
			q.Header.Set(f[0], pick(f[0]+" value", f[1:]...))
		}
	}
	return q
}

// TestExplainAgreesWithServe asks what would become of a request, twice, and then sends it.
func TestExplainAgreesWithServe(t *testing.T) {
	pools := poolYAML("", endpoint(t, 200)) +
		"  - {name: ill, health: {panic: 0%}, endpoints: [{address: 'nowhere.invalid:80'}]}\n"
	yaml := pools + strings.ReplaceAll(explainYAML, "pool: api}", `pool: api, response: {set: [{name: x-route, value: "${route}"}]}}`)
	seen := map[string]int{}
	g := newGateway(t, yaml)
	asked := 0
	rapid.Check(t, func(rt *rapid.T) {
		if asked++; asked%40 == 0 { // when little is left all is refused
			g = newGateway(t, yaml)
		}
		q := anyQuestion(rt)
		e, err := Request(g, g.Snapshot(), q)
		if err != nil {
			rt.Fatal(err)
		}
		twice, err := Request(g, g.Snapshot(), q)
		if err != nil {
			rt.Fatal(err)
		}
		if d := cmp.Diff(e, twice, cmpopts.IgnoreFields(policy.Explained{}, "RetryAfterMS", "ResetMS")); d != "" { // time passes
			rt.Fatalf("asking changes the answer: %s", d)
		}
		host, rest, _ := strings.Cut(strings.TrimPrefix(q.URL, "http://"), "/")
		if h, query, ok := strings.Cut(host, "?"); ok {
			host, rest = h, "?"+query
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s /%s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n", q.Method, rest, host)
		q.Header.Write(&b) //nolint:errcheck // a strings.Builder takes everything
		resp := send(rt, g, b.String()+"\r\n")
		reason := resp.Header.Get("Weir-Reason")
		if reason == "" {
			reason = "pass"
		}
		got, _, _ := strings.Cut(reason, ";")
		seen[got]++
		seen[e.Route]++
		if got != e.Verdict {
			rt.Fatalf("explained as %q (%s), became %q\n%s", e.Verdict, e.Detail, reason, b.String())
		}
		if e.Status != 0 && resp.StatusCode != e.Status {
			rt.Fatalf("explained as %d, became %d", e.Status, resp.StatusCode)
		}
		if r := resp.Header.Get("X-Route"); r != "" && r != e.Route {
			rt.Fatalf("explained as route %q, became %q", e.Route, r)
		}
		applied := 0
		for _, p := range e.Policies {
			if p.Applies && p.Mode == "enforce" {
				applied++
			}
		}
		if strings.Count(resp.Header.Get("RateLimit"), ";r=") != applied {
			rt.Fatalf("explained with %d policies, became %q", applied, resp.Header.Get("RateLimit"))
		}
	})
	for _, want := range []string{"pass", "limited", "no_route", "bad_request", "beta", "org", "page", "cel", "text", "rest", "posts"} {
		if seen[want] == 0 {
			t.Logf("%s did not happen this time", want)
		}
	}
	if seen["pass"] == 0 || seen["limited"] == 0 {
		t.Errorf("the test is blind: %v", seen)
	}
}

// TestExplainTakesNothing: no unit, no seat, no lease, nothing counted.
func TestExplainTakesNothing(t *testing.T) {
	g := newGateway(t, poolYAML("", endpoint(t, 200))+"routes: [{name: all, pool: api}]\npolicies: [{name: p, limit: 1, window: 1h}]")
	for range 20 {
		e, err := Request(g, g.Snapshot(), Question{URL: "/"})
		if err != nil || e.Verdict != "pass" || e.Policies[0].Remaining != 0 && !e.Policies[0].Allowed {
			t.Fatalf("%+v, %v", e, err)
		}
	}
	if s := g.Snapshot().Policies.Stats()[0]; s.Allowed+s.Refused != 0 {
		t.Errorf("%+v", s)
	}
	if p := g.Snapshot().Pools.Views()[0]; p.InUse != 0 || p.Endpoints[0].InFlight != 0 {
		t.Errorf("%+v", p)
	}
	if status := get(t, g, "/"); status != 200 {
		t.Errorf("status %d", status)
	}
	e, err := Request(g, g.Snapshot(), Question{URL: "/"})
	if err != nil || e.Verdict != "limited" || e.Status != 429 || e.Policies[0].RetryAfterMS <= 0 {
		t.Errorf("%+v, %v", e, err)
	}
}

func TestExplainKeepsSecrets(t *testing.T) {
	g := newGateway(t, "dimensions: [{name: key, from: 'header:x-api-key', secret: true}]\nroutes: [{name: all, respond: {body: x}}]\n")
	e, err := Request(g, g.Snapshot(), Question{URL: "/", Header: http.Header{"X-Api-Key": {"hunter2hunter2"}}})
	if err != nil || e.Dimensions["key"] != "[redacted]" {
		t.Errorf("%+v, %v", e, err)
	}
}

// TestExplainSeesWhatTheEdgeRefuses: such requests never reach a route.
func TestExplainSeesWhatTheEdgeRefuses(t *testing.T) {
	g := newGateway(t, "routes: [{name: old, match: {path: /old}, redirect: {to: '/new?${query}'}}, {name: all, respond: {status: 204}}]\n")
	f := func(method, url string, status int, answer string) {
		t.Helper()
		e, err := Request(g, g.Snapshot(), Question{Method: method, URL: url})
		if err != nil || e.Status != status || e.Answer != answer {
			t.Errorf("%s %s: %+v, %v", method, url, e, err)
		}
	}
	f("GET", "http://a/", 0, "respond 204")
	f("get", "/", 400, "")
	f("GET", "/old?a=1", 0, "redirect 302 to /new?a=1")
	f("TRACE", "http://a/", 405, "")
	f("CONNECT", "http://a/", 405, "")
	f("G T", "http://a/", 400, "")
	f("GET", "http:///x", 400, "")
	for _, q := range []Question{{URL: "gopher://a/"}, {URL: "http://u:p@a/"}, {URL: "/", Header: http.Header{"x y": {"1"}}}, {URL: "/", Header: http.Header{"X": {"a\r\nb"}}}} {
		if _, err := Request(g, g.Snapshot(), q); err == nil {
			t.Errorf("%+v was explained", q)
		}
	}
}

func TestExplainRefusesNonsense(t *testing.T) {
	g := newGateway(t, "routes: [{name: all, respond: {body: x}}]\n")
	for _, q := range []Question{{URL: "http://a b/"}, {URL: "/", Remote: "nobody"}, {URL: "/", Header: http.Header{"Host": {"a@b"}}}, {URL: "%zz"}} {
		if e, err := Request(g, g.Snapshot(), q); err == nil {
			t.Errorf("%+v: %+v", q, e)
		}
	}
}

// TestExplainCall checks how refusals, waits, retries and failures of a gRPC call are explained.
func TestExplainCall(t *testing.T) {
	const more = `  - {name: down, protocol: h2c, health: {panic: 0%}, endpoints: [{address: 'nowhere.invalid:80'}]}
  - {name: calls, protocol: h2c, endpoints: [{address: "127.0.0.1:1"}], timeout: {response_header: 3s, total: 9s}, retry: {attempts: 3, on: [connect, "503", grpc-unavailable]}}
routes:
  - {name: down, match: {path: /down}, pool: down}
  - {name: long, match: {path: /long}, pool: calls, timeout: 0s}
  - {name: calls, match: {path: /calls}, pool: calls, timeout: 2s}
  - {name: plain, match: {path: /plain}, pool: api, timeout: 0s}
  - {name: never, match: {path: /never}, pool: calls}
  - {name: slow, match: {path: /slow}, respond: {body: x}}
policies:
  - {name: never, dimensions: [ip], limit: 1, window: 1h, cost: "5", routes: [never]}
  - {name: slow, dimensions: [path], limit: 1, window: 10s, routes: [slow]}
  - {name: slower, dimensions: [path], limit: 1, window: 1000s, routes: [slow]}
`
	g := newGateway(t, poolYAML("    timeout: {response_header: 0s}\n", "127.0.0.1:1")+more)
	get(t, g, "/slow") // spends what it has
	const passes = "grpc-status 8 if over a limit, 14 if no permit or endpoint is available; includes grpc-retry-pushback-ms"
	const retries = "connect, grpc-unavailable: 3 attempts in total"
	f := func(path, timeout, refusal string, want pool.ExplainedCall) {
		t.Helper()
		h := http.Header{"Content-Type": {"application/grpc+proto"}}
		if timeout != "" {
			h.Set("grpc-timeout", timeout)
		}
		e, err := Request(g, g.Snapshot(), Question{URL: path, Header: h})
		switch {
		case err != nil:
			t.Error(err)
		case !strings.HasPrefix(e.Refusal, refusal):
			t.Errorf("%s: refusal %q, want %q", path, e.Refusal, refusal)
		case want == (pool.ExplainedCall{}):
		case len(e.Pools) != 1 || e.Pools[0].Call == nil || *e.Pools[0].Call != want:
			t.Errorf("%s: %+v %+v, want %+v", path, e, e.Pools[0].Call, want)
		}
	}
	f("/calls", "", passes, pool.ExplainedCall{Deadline: "2s, the route's timeout", Retries: retries, Failures: "grpc-status 4, 14"})
	f("/calls", "250m", passes, pool.ExplainedCall{Deadline: "250ms, grpc-timeout", Retries: retries, Failures: "grpc-status 14; 4 means that the client's own deadline expired"})
	f("/calls", "5S", passes, pool.ExplainedCall{Deadline: "2s, the route's timeout", Retries: retries, Failures: "grpc-status 4, 14"})
	f("/calls", "junk", passes, pool.ExplainedCall{Deadline: "2s, the route's timeout", Retries: retries, Failures: "grpc-status 4, 14"})
	f("/long", "5S", passes, pool.ExplainedCall{Deadline: "3s, the pool's timeout.response_header", Retries: retries, Failures: "grpc-status 14; 4 means that the client's own deadline expired"})
	f("/calls", "0m", "grpc-status 4, no pushback", pool.ExplainedCall{Deadline: "0s, grpc-timeout", Retries: retries, Failures: "grpc-status 14; 4 means that the client's own deadline expired"})
	f("/plain", "", passes, pool.ExplainedCall{Deadline: "none", Retries: "none: gRPC needs protocol h2, h2c or auto", Failures: "none: gRPC needs protocol h2, h2c or auto"})
	f("/down", "", "grpc-status 14, pushback 1000 to 3000", pool.ExplainedCall{Deadline: "30s, the route's timeout", Retries: "connect, reset: 2 attempts in total", Failures: "grpc-status 4, 14"})
	f("/down", "900m", "grpc-status 14, pushback -1", pool.ExplainedCall{})
	f("/never", "", "grpc-status 8, pushback -1", pool.ExplainedCall{})
	f("/none", "", "grpc-status 12, pushback -1", pool.ExplainedCall{})

	e, err := Request(g, g.Snapshot(), Question{URL: "/slow", Header: http.Header{"Content-Type": {"application/grpc"}}})
	least := 0
	if err == nil {
		fmt.Sscanf(e.Refusal, "grpc-status 8, pushback %d", &least)
	}
	if least < 900_000 || least > 1_000_000 {
		t.Errorf("%v, %v: not what the policy that takes longest asks for", e, err)
	}
	e, err = Request(g, g.Snapshot(), Question{URL: "/calls"})
	if err != nil || e.Refusal != "" || e.Pools[0].Call != nil {
		t.Errorf("what is no call is explained as one: %+v, %v", e, err)
	}
}

// TestExplainStream: it says how long a seat is held and what ends what goes on for long, of a WebSocket too.
func TestExplainStream(t *testing.T) {
	g := newGateway(t, poolYAML("    timeout: {idle: 7s}\n    connections: {tunnels: 5}\n", "127.0.0.1:1")+`routes:
  - {name: events, match: {path: /events}, pool: api, hold: headers, stream: {idle_timeout: 5m, max_lifetime: 1h}}
  - {name: fixed, match: {path: /fixed}, respond: {body: x}}
  - {name: rest, match: {path: /*}, pool: api}
`)
	f := func(path, upgrade string, want *Stream) {
		t.Helper()
		e, err := Request(g, g.Snapshot(), Question{URL: path, Header: http.Header{"Upgrade": {upgrade}}})
		if upgrade == "" {
			e, err = Request(g, g.Snapshot(), Question{URL: path})
		}
		switch {
		case err != nil:
			t.Error(err)
		case want == nil || e.Stream == nil:
			if want != e.Stream {
				t.Errorf("%s: %+v, want %+v", path, e.Stream, want)
			}
		case *e.Stream != *want || e.Pools[0].MaxTunnels != 5:
			t.Errorf("%s: %+v, want %+v; %+v", path, e.Stream, want, e.Pools)
		}
	}
	f("/events", "", &Stream{"until the response begins", "5m0s", "1h0m0s"})
	f("/events", "websocket", &Stream{"until the 101 response; then the connection counts as one of the pool's tunnels", "5m0s", "1h0m0s"})
	f("/x", "", &Stream{"until the response is sent", "7s, set by the pool", "none"})
	f("/x", "websocket", &Stream{"until the 101 response; then the connection counts as one of the pool's tunnels", "set by the listener's limits.idle_timeout", "none"})
	f("/fixed", "", nil)
}

func TestExplainLeavesNoTrace(t *testing.T) {
	g := newGateway(t, "pools: [{name: api, breaker: {failure_threshold: 1, timeout: 1ms}, retry: {attempts: 1}, endpoints: [{address: '"+endpoint(t, 502)+"'}]}]\nroutes: [{name: all, pool: api}]\n")
	Request(g, g.Snapshot(), Question{URL: "/"})
	if n := g.Snapshot().Pools.Views()[0].Endpoints[0].Requests; n != 0 {
		t.Errorf("%d requests counted", n)
	}
	get(t, g, "/")
	time.Sleep(10 * time.Millisecond)
	before := g.Snapshot().Pools.Views()[0].Endpoints[0].Breaker
	Request(g, g.Snapshot(), Question{URL: "/"})
	if after := g.Snapshot().Pools.Views()[0].Endpoints[0].Breaker; after != before {
		t.Errorf("the breaker was %s, and is %s after it was explained", before, after)
	}
}

func TestRoutes(t *testing.T) {
	g := newGateway(t, poolYAML("", "127.0.0.1:1")+`routes:
  - {name: a, match: {path: /a}, respond: {status: 204}}
  - {name: b, match: {path: /b}, redirect: {to: /a}}
  - {name: c, match: {path: /c}, pool: api, timeout: 2s}
policies: [{name: p, limit: 1, routes: [c]}]`)
	want := []RouteView{
		{Name: "a", Path: "/a", Answers: "respond 204", Timeout: "30s"},
		{Name: "b", Path: "/b", Answers: "redirect 302", Timeout: "30s"},
		{Name: "c", Path: "/c", Pools: []string{"api"}, Policies: []string{"p"}, Timeout: "2s"},
	}
	if d := cmp.Diff(want, Routes(g.Snapshot())); d != "" {
		t.Error(d)
	}
}

func TestBadTokenMattersOnlyWhereItIsUsed(t *testing.T) {
	g := newGateway(t, `
jwt: {secret: 0123456789abcdef0123456789abcdef}
dimensions: [{name: user, from: "jwt:sub"}]
routes: [{name: mine, match: {path: /mine}, respond: {}}, {name: open, respond: {}}]
policies: [{name: each, routes: [mine], dimensions: [user], limit: 1}]
`)
	for path, want := range map[string]string{"/mine": "unauthenticated", "/open": "pass"} {
		if e, err := Request(g, g.Snapshot(), Question{URL: path, Header: http.Header{"Authorization": {"Bearer bad"}}}); err != nil || e.Verdict != want {
			t.Errorf("%s: %+v, %v; want %s", path, e, err, want)
		}
	}
}
