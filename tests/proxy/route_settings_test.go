package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// echoMarks answers with the request's target, and copies its X-Mark and X-Route headers into Got-Mark and Got-Route.
func echoMarks(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Got-Mark", strings.Join(r.Header.Values("X-Mark"), ","))
	w.Header().Set("Got-Route", strings.Join(r.Header.Values("X-Route"), ","))
	w.Header().Set("X-Server", "app")
	w.Header().Set("Cache-Control", "max-age=600")
	io.WriteString(w, r.RequestURI)
}

func TestRouteListenersAsAnOrdinaryCondition(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}, {name: other, address: "@other"}]
pools: [{name: app, endpoints: [{address: %q}]}]
routes:
  - {name: api, match: {hosts: [a.test], path: "/api/*", listeners: [web], internal: false}, respond: {status: 201}}
  - {name: shop, match: {hosts: [a.test], path: "/shop/*", listeners: [web], internal: false}, pool: app}
  - {name: ops, match: {path: "/ops/*", listeners: [web]}, pool: app}
  - {name: admin, match: {path: "/admin/*", listeners: [web], internal: false}, pool: app, allow: [192.0.2.1]}
  - {name: delete, match: {methods: [DELETE], listeners: [web], internal: false}, pool: app, allow: [192.0.2.1]}
  - {name: site, pool: app}
`, harness.Serve(t, harness.Say("")).Addr), nil)
	f := func(method, path, field string, atWeb, atOther int) {
		t.Helper()
		for listener, want := range map[string]int{"web": atWeb, "other": atOther} {
			if resp, _ := harness.Fetch(t, method, "http://"+w.Addr(listener)+path, "", field); resp.StatusCode != want {
				t.Errorf("%s %s with %s at %s: got %d, want %d", method, path, field, listener, resp.StatusCode, want)
			}
		}
	}
	f("GET", "/api/x", "Host: a.test", 201, 200)
	f("GET", "/shop/x", "Host: a.test", 200, 200)
	f("GET", "/shop/x", "Host: b.test", 200, 200)
	f("GET", "/ops/x", "Host: b.test", 200, 404)
	f("GET", "/admin/x", "Host: b.test", 403, 200)
	f("GET", "/ADMIN;a/x", "Host: b.test", 403, 200)
	f("POST", "/x", "X-HTTP-Method-Override: DELETE", 403, 200)
}

func TestRouteRetries(t *testing.T) {
	t.Parallel()
	for _, endpoints := range []int{1, 3} {
		var mu sync.Mutex
		arrivals := map[string][]time.Time{}
		failFirst := func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			arrivals[r.RequestURI] = append(arrivals[r.RequestURI], time.Now())
			if failures, _ := strconv.Atoi(r.FormValue("failures")); len(arrivals[r.RequestURI]) <= failures {
				status, _ := strconv.Atoi(r.FormValue("status"))
				w.WriteHeader(status)
			}
		}
		var list []string
		for range endpoints {
			list = append(list, fmt.Sprintf("{address: %q}", harness.Serve(t, failFirst).Addr))
		}
		w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [%s]}]
routes:
  - {name: four, match: {path: /four}, pool: app, retry: {attempts: 4, on: ["500"]}}
  - {name: ten, match: {path: /ten}, pool: app, retry: {attempts: 10, on: ["502", "504"], backoff: 0s}}
  - {name: waits, match: {path: /waits}, pool: app, retry: {backoff: 100ms}}
  - {name: plain, pool: app}
`, strings.Join(list, ", ")), nil)
		f := func(path string, status, failures, want, attempts int) []time.Time {
			t.Helper()
			target := fmt.Sprintf("%s?status=%d&failures=%d", path, status, failures)
			resp, _ := harness.Fetch(t, "GET", w.URL(target), "")
			mu.Lock()
			defer mu.Unlock()
			if got := len(arrivals[target]); resp.StatusCode != want || got != attempts {
				t.Fatalf("%d endpoints, %s: got %d after %d attempts, want %d after %d", endpoints, target, resp.StatusCode, got, want, attempts)
			}
			return arrivals[target]
		}
		f("/four", 500, 2, 200, 3)
		f("/four", 500, 4, 500, 4)
		f("/four", 503, 2, 503, 1)
		f("/ten", 502, 10, 502, 10)
		f("/ten", 504, 9, 200, 10)
		f("/plain", 500, 1, 500, 1)
		f("/plain", 503, 2, 503, 2)
		if at := f("/waits", 503, 2, 503, 2); at[1].Sub(at[0]) < 100*time.Millisecond {
			t.Errorf("the first retry came after %v", at[1].Sub(at[0]))
		}
	}
}

func TestRouteAttemptTimeout(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int64
	slow := func(_ http.ResponseWriter, r *http.Request) {
		attempts.Add(1)
		select {
		case <-r.Context().Done():
		case <-time.After(time.Second):
		}
	}
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}, {address: %q}], timeout: {response_header: 400ms}}]
routes:
  - {name: short, match: {path: /short}, pool: app, attempt_timeout: 100ms, retry: {attempts: 3, on: [timeout]}}
  - {name: endless, match: {path: /endless}, pool: app, timeout: 0s, attempt_timeout: 0s}
  - {name: total, match: {path: /total}, pool: app, timeout: 100ms, attempt_timeout: 0s}
  - {name: plain, pool: app}
`, harness.Serve(t, slow).Addr, harness.Serve(t, slow).Addr), nil)
	if resp, _ := harness.Fetch(t, "GET", w.URL("/short"), ""); resp.StatusCode != 504 {
		t.Errorf("/short: got %d", resp.StatusCode)
	}
	harness.Eventually(t, time.Second, "three attempts arrive", func() bool { return attempts.Load() == 3 })
	for path, want := range map[string]int{"/endless": 200, "/total": 504, "/plain": 504} {
		if resp, _ := harness.Fetch(t, "GET", w.URL(path), ""); resp.StatusCode != want {
			t.Errorf("%s: got %d, want %d", path, resp.StatusCode, want)
		}
	}
}

// hangUntilLeft sends no response before the client has left, for at most 5 s.
func hangUntilLeft(_ http.ResponseWriter, r *http.Request) {
	select {
	case <-r.Context().Done():
	case <-time.After(5 * time.Second):
	}
}

func TestRouteTimeoutsEjectOnlyAHungEndpoint(t *testing.T) {
	t.Parallel()
	for _, timeouts := range []string{"attempt_timeout: 100ms", "timeout: 100ms, attempt_timeout: 0s"} {
		t.Run(timeouts, func(t *testing.T) {
			t.Parallel()
			var hangs atomic.Bool
			healthy := func(w http.ResponseWriter, r *http.Request) {
				if strings.HasPrefix(r.URL.Path, "/slow/") {
					hangUntilLeft(w, r)
				}
			}
			failing := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
				if hangs.Load() {
					hangUntilLeft(w, r)
					return
				}
				healthy(w, r)
			})
			w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}, {address: %q}, {address: %q}]}]
routes:
  - {name: impatient, match: {path: "/slow/*"}, pool: app, %[4]s}
  - {name: site, pool: app, %[4]s}
`, harness.Serve(t, healthy).Addr, harness.Serve(t, healthy).Addr, failing.Addr, timeouts), nil)
			pools := func() string {
				_, _, text := w.API("GET", "/api/v1/pools", "", 200)
				return text
			}
			for i := range 40 {
				if resp, _ := harness.Fetch(t, "GET", w.URL(fmt.Sprint("/slow/", i)), ""); resp.StatusCode != 504 {
					t.Fatalf("the slow route got %d", resp.StatusCode)
				}
				if i%10 == 0 {
					harness.Fetch(t, "GET", w.URL("/"), "")
				}
				if text := pools(); strings.Contains(text, `"ejected"`) || strings.Contains(text, `"open"`) {
					t.Fatalf("a timeout that all endpoints miss has shut one out: %s", text)
				}
			}
			hangs.Store(true)
			harness.Eventually(t, 20*time.Second, "the hung endpoint is ejected", func() bool {
				for range 10 {
					harness.Fetch(t, "GET", w.URL("/"), "")
				}
				return strings.Contains(pools(), `"ejected"`)
			})
		})
	}
}

func TestRouteSplitEntriesHaveTheirOwnCache(t *testing.T) {
	t.Parallel()
	version := func(name string) string {
		return harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "max-age=600")
			io.WriteString(w, name)
		}).Addr
	}
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: v1, endpoints: [{address: %q}]}, {name: v2, endpoints: [{address: %q}]}]
routes:
  - name: site
    cache: {enabled: true}
    split:
      - {pool: v1, weight: 1, response: {set: [{name: X-Version, value: v1}]}}
      - {pool: v2, weight: 1, response: {set: [{name: X-Version, value: v2}]}}
`, version("v1"), version("v2")), nil)
	question := fmt.Sprintf(`{"url":%q}`, w.URL("/"))
	for i := range 50 {
		if resp, body := harness.Fetch(t, "GET", w.URL("/"), ""); resp.Header.Get("X-Version") != body {
			t.Fatalf("the body of %s has the header of %s", body, resp.Header.Get("X-Version"))
		}
		if i == 0 { // Only one entry has the response yet.
			w.APIShows("POST", "explain", question, 200, `"cache": "miss"`)
		}
	}
	w.APIShows("POST", "explain", question, 200, `"cache": "hit"`)
}

func TestRouteSplitEntries(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
trusted_proxies: [127.0.0.1/32]
listeners: [{name: web, address: "@web"}, {name: asked, address: "@asked", decide: traefik}]
dimensions: [{name: tier, from: "header:x-tier"}]
pools: [{name: app, endpoints: [{address: %q}]}, {name: down, endpoints: [{address: %q}]}]
routes:
  - name: tiers
    match: {path: /tiers}
    pool_by: tier
    split:
      - {respond: {status: 403}, for: [free]}
      - {pool: down, for: [old], request: {set: [{name: X-Mark, value: secret}]}}
      - {pool: app}
    fallback: {on: [no_endpoint], pool: app}
  - name: shares
    cache: {enabled: true}
    request: {set: [{name: X-Mark, value: route}, {name: X-Route, value: "1"}]}
    response: {add: [{name: X-Entry, value: route}]}
    split:
      - {pool: app, weight: 1}
      - {pool: app, weight: 1, request: {add: [{name: X-Mark, value: a}]}, response: {remove: [x-server, x-entry]}}
      - {pool: app, weight: 1, request: {set: [{name: x-mark, value: b}], remove: [X-Route]}, response: {set: [{name: X-Entry, value: b}]}}
      - {respond: {status: 500, body: broken}, weight: 1, response: {add: [{name: X-Entry, value: c}]}}
`, harness.Serve(t, echoMarks).Addr, harness.FreeAddr(t)), nil)
	seen := map[string]int{}
	for range 200 {
		resp, body := harness.Fetch(t, "GET", w.URL("/x"), "", "X-Route: client")
		h := resp.Header
		seen[fmt.Sprint(resp.StatusCode, " ", body, h["Got-Mark"], h["Got-Route"], h["X-Server"], h["X-Entry"])]++
	}
	for _, want := range []string{"200 /x[route] [1] [app] [route]", "200 /x[route,a] [1] [] []", "200 /x[b] [] [app] [b]", "500 broken[] [] [] [route c]"} {
		if seen[want] == 0 || len(seen) != 4 {
			t.Errorf("want %q as one of four responses, got %v", want, seen)
		}
	}
	if resp, _ := harness.Fetch(t, "GET", w.URL("/tiers"), "", "X-Tier: old"); resp.StatusCode != 200 || resp.Header.Get("Got-Mark") != "" {
		t.Errorf("the fallback pool got the entry's header: %d %v", resp.StatusCode, resp.Header)
	}
	for tier, want := range map[string]int{"free": 403, "paid": 200} {
		direct, _ := harness.Fetch(t, "GET", w.URL("/tiers"), "", "X-Tier: "+tier)
		asked, _ := harness.Fetch(t, "GET", "http://"+w.Addr("asked"), "", "X-Tier: "+tier,
			"X-Forwarded-Method: GET", "X-Forwarded-Uri: /tiers", "X-Forwarded-Host: a.test", "X-Forwarded-For: 127.0.0.1")
		if direct.StatusCode != want || asked.StatusCode != want {
			t.Errorf("%s: listener %d, forward auth %d; want %d", tier, direct.StatusCode, asked.StatusCode, want)
		}
	}
	w.APIShows("POST", "explain", `{"url":"/x"}`, 200, "respond 500 for 25% of requests", `"app"`)
	w.APIShows("GET", "routes", "", 200, "respond 500 for 25% of requests", `"respond 403 depending on tier"`)
	w.APIShows("POST", "explain", `{"url":"/x","listener":"asked"}`, 200, `"answer": "the calling proxy is allowed`)
	w.APIShows("POST", "explain", `{"url":"/tiers","listener":"asked","headers":{"X-Tier":"free"}}`, 200, `"answer": "respond 403"`)
}

func TestRouteFixedResponsesToGRPCCalls(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes:
  - {name: a, match: {path: /404}, respond: {status: 404}}
  - {name: b, match: {path: /500}, respond: {status: 500, body: "100% broken\n"}}
  - {name: c, match: {path: /503}, split: [{respond: {status: 503}, weight: 1}]}
`, nil)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	for _, mediaType := range []string{"application/grpc", "application/grpc-web"} {
		for path, want := range map[string]string{"/404": "404 [] ", "/500": "500 [] 100% broken\n", "/503": "503 [] "} {
			resp, body, err := harness.TryFetch(&http.Client{Transport: transport}, "POST", w.URL(path), "\x00\x00\x00\x00\x00", "Content-Type: "+mediaType)
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprintf("%d %v %s", resp.StatusCode, resp.Header["Grpc-Status"], body); got != want {
				t.Errorf("%s as %s: got %q, want %q", path, mediaType, got, want)
			}
		}
	}
}

func TestRouteMirrors(t *testing.T) {
	t.Parallel()
	var all, half, none atomic.Int64
	counting := func(n *atomic.Int64) string {
		return harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) == "hello" && r.Header.Get("X-Mark") == "route" {
				n.Add(1)
			}
		}).Addr
	}
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools:
  - {name: app, endpoints: [{address: %q}]}
  - {name: all, endpoints: [{address: %q}]}
  - {name: half, endpoints: [{address: %q}]}
  - {name: none, endpoints: [{address: %q}]}
routes:
  - name: site
    request: {set: [{name: X-Mark, value: route}]}
    split: [{pool: app, weight: 1, request: {set: [{name: X-Mark, value: entry}]}}]
    mirrors: [{pool: all}, {pool: half, percent: 49.5%%}, {pool: none, percent: 0%%}]
`, harness.Serve(t, echoMarks).Addr, counting(&all), counting(&half), counting(&none)), nil)
	for range 200 {
		if resp, _ := harness.Fetch(t, "POST", w.URL("/"), "hello"); resp.Header.Get("Got-Mark") != "entry" {
			t.Fatalf("the pool got %v", resp.Header)
		}
	}
	harness.Eventually(t, 5*time.Second, "the copies arrive", func() bool { return all.Load() == 200 && half.Load() > 50 })
	if half.Load() > 150 || none.Load() > 0 {
		t.Errorf("49.5%% of 200 requests are %d, and 0%% are %d", half.Load(), none.Load())
	}
}

func TestRouteRedirectPaths(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}]}]
routes:
  - {name: a, match: {path: "/old/*"}, redirect: {strip_prefix: /old, prefix: /new, to: "https://${host}:8443${uri}"}}
  - {name: b, match: {path: "/bare/*"}, redirect: {strip_prefix: /bare, to: "${path}"}}
  - {name: c, match: {path: "/fixed/*"}, redirect: {path: /here$, to: "${uri}"}}
  - {name: d, match: {path: "/foo/*"}, pool: app, rewrite: {regex: ^/foo, to: /xyz}}
`, harness.Serve(t, echoMarks).Addr), nil)
	f := func(host, target, want string) {
		t.Helper()
		got := harness.Dial(t, w.Addr("web")).Ask("GET " + target + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n").Get("Location")
		if got != want {
			t.Errorf("%s%s: got %q, want %q", host, target, got, want)
		}
	}
	f("A.test:80", "/old", "https://a.test:8443/new")
	f("[::1]:80", "/old/", "https://[::1]:8443/new/")
	f("a.test", "/%6Fld/%61?b=c", "https://a.test:8443/new/%61?b=c")
	f("a.test", "/bare", "/")
	f("a.test", "/bare//other.test", "/other.test")
	f("a.test", "/fixed/a", "/here$")
	f("a.test", "/fixed/a?b=c", "/here$?b=c")
	for path, want := range map[string]string{"/foo": "/xyz", "/foo/": "/xyz/", "/foo/foo?a": "/xyz/foo?a"} {
		if _, got := harness.Fetch(t, "GET", w.URL(path), ""); got != want {
			t.Errorf("%s is rewritten to %q, want %q", path, got, want)
		}
	}
}

func TestRoutePreflightNamesExposedHeaders(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes:
  - name: site
    respond: {}
    cors: {origins: ["https://*.a.test"], methods: ["*"], headers: ["*"], expose_headers: [x-3, x-4], credentials: true}
`, nil)
	resp, _ := harness.Fetch(t, "OPTIONS", w.URL("/"), "",
		"Origin: https://c.b.a.test", "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-1, x-2")
	for name, want := range map[string]string{"Expose-Headers": "x-3, x-4", "Allow-Methods": "PUT", "Allow-Headers": "x-1, x-2"} {
		if got := resp.Header.Get("Access-Control-" + name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestRouteEscapedTextStaysLiteral(t *testing.T) {
	t.Parallel()
	const text = "file:x ${PATH} ${ip} $$ $1 $${uri} ${"
	escaped := strconv.Quote(strings.ReplaceAll(text, "${", "$${"))
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %[1]q}]}]
routes:
  - {name: redirect, match: {path: /redirect}, redirect: {to: "/$${PATH}$${uri}$$1${uri}", prefix: "/$${PATH}$${ip}"}}
  - {name: prefix, match: {path: /prefix}, pool: app, rewrite: {prefix: "/$${PATH}$${ip}$$"}}
  - {name: to, match: {path: /to}, pool: app, rewrite: {regex: ^/to, to: "/$$${PATH}$$${ip}$$1"}}
  - name: headers
    match:
      headers: [{name: X-In, value: %[2]s}, {name: X-Pattern, regex: '^\Q$${PATH}$${ip}\E$'}]
      query: [{name: a, value: "$${PATH} $${ip}"}, {name: b, regex: '^\Q$${PATH}\E$'}]
    request: {set: [{name: X-Route, value: %[2]s}]}
    response: {set: [{name: X-Out, value: %[2]s}]}
    split: [{pool: app, weight: 1, request: {add: [{name: X-Mark, value: %[2]s}]}, response: {add: [{name: X-Entry, value: %[2]s}]}}]
`, harness.Serve(t, echoMarks).Addr, escaped), nil)
	resp, _ := harness.Fetch(t, "GET", w.URL("/?a=$%7BPATH%7D%20$%7Bip%7D&b=$%7BPATH%7D"), "", "X-In: "+text, "X-Pattern: ${PATH}${ip}")
	for _, name := range []string{"Got-Route", "Got-Mark", "X-Out", "X-Entry"} {
		if got := resp.Header.Get(name); got != text {
			t.Errorf("%s: got %q with status %d", name, got, resp.StatusCode)
		}
	}
	for path, want := range map[string]string{"/prefix": "/${PATH}${ip}$$/prefix", "/to": "/${PATH}${ip}$1"} {
		if _, got := harness.Fetch(t, "GET", w.URL(path), ""); got != want {
			t.Errorf("%s is rewritten to %q, want %q", path, got, want)
		}
	}
	got := harness.Dial(t, w.Addr("web")).Ask("GET /redirect HTTP/1.1\r\nHost: a.test\r\n\r\n").Get("Location")
	if want := "/${PATH}${uri}$$1/${PATH}${ip}/redirect"; got != want {
		t.Errorf("the redirect leads to %q, want %q", got, want)
	}
}
