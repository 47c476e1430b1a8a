package proxy

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"weir/tests/harness"
)

func TestRoutingKeepsInternalPathsInside(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
trusted_proxies: [127.0.0.1/32]
listeners:
  - {name: web, address: "@web"}
  - {name: inner, address: "@inner"}
  - {name: asked, address: "@asked", decide: traefik}
  - {name: checks, address: "@checks", decide: check}
pools: [{name: app, endpoints: [{address: %[1]q}]}, {name: twin, endpoints: [{address: %[1]q}]}, {name: other, demo: {}}]
routes:
  - {name: ops, match: {path: "/ops/*", listeners: [inner, checks]}, pool: app}
  - {name: health, match: {path: /ops/health}, pool: app}
  - {name: stats, match: {path: /stats, listeners: [inner]}, pool: other}
  - {name: staff, match: {hosts: ["*.corp"], path: "/api/*", listeners: [inner]}, pool: app}
  - {name: api, match: {path: "/api/*"}, pool: app}
  - {name: reads, match: {path: "/reads/*", methods: [GET], listeners: [inner]}, pool: app, rewrite: {strip_prefix: /reads}}
  - {name: v1, match: {path: "/v1/*"}, pool: twin, rewrite: {strip_prefix: /v1}}
  - {name: inside, match: {listeners: [inner]}, pool: app}
  - {name: site, pool: app, encoded_slash: true, rewrite: {judge: client_path}}
`, app.Addr), nil)
	allows := func(at, path string) bool {
		_, body := harness.Fetch(t, "POST", "http://"+w.Addr(at)+"/api/v1/check", fmt.Sprintf(`{"key":"k","metadata":{"endpoint":%q}}`, path),
			"Content-Type: application/json")
		return strings.Contains(strings.ReplaceAll(body, " ", ""), `"allowed":true`)
	}
	ask := func(path string) int {
		resp, _ := harness.Fetch(t, "GET", "http://"+w.Addr("asked"), "",
			"X-Forwarded-Method: GET", "X-Forwarded-Uri: "+path, "X-Forwarded-Host: a.test", "X-Forwarded-For: 127.0.0.1")
		return resp.StatusCode
	}
	// Another pool serves /stats here, but weir can't know where another proxy sends it.
	if direct, _ := harness.Fetch(t, "GET", w.URL("/stats"), ""); direct.StatusCode != 200 || ask("/stats") != 404 || allows("admin", "/stats") {
		t.Errorf("/stats: %d at the listener, and %d by forward auth", direct.StatusCode, ask("/stats"))
	}
	for path, want := range map[string]int{
		"/": 200, "/ops/health": 200, "/api/x": 200, "/v1/x": 200,
		"/ops": 404, "/ops/x": 404, "/OPS/x/": 404, "/ops;a/x": 404, "/v1/ops/x": 404, "/v1/Ops/x": 404, "/ops%2Fx": 400,
	} {
		direct, _ := harness.Fetch(t, "GET", w.URL(path), "")
		asked := ask(path)
		if direct.StatusCode != want || asked/100 != want/100 || allows("admin", path) != (want == 200) {
			t.Errorf("%s: listener %d, forward auth %d, check %v; want %d", path, direct.StatusCode, asked, allows("admin", path), want)
		}
	}
	if resp, _ := harness.Fetch(t, "GET", "http://"+w.Addr("inner")+"/ops/x", ""); resp.StatusCode != 200 || !allows("checks", "/ops/x") {
		t.Errorf("the route's own listeners refuse it: %d", resp.StatusCode)
	}
	w.APIShows("POST", "explain", `{"url":"http://admin.corp/api/x"}`, 200, "the path matches route staff")
	w.APIShows("POST", "explain", `{"url":"/v1/ops/x"}`, 200, "the path matches route ops")
	w.APIShows("POST", "explain", `{"url":"/ops/x","listener":"inner"}`, 200, `"pass"`)
}

func TestRoutingPrefixesParametersAndRefusals(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Location", "/login")
		fmt.Fprintf(w, "%s %s %s %s", r.RequestURI, r.Header["X-Forwarded-Prefix"], r.Header["X-Id"], body)
	})
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
customers: [{name: acme, keys: [{sha256: "%x"}]}]
pools: [{name: app, endpoints: [{address: %q}]}, {name: other, demo: {}}]
routes:
  - name: wiki
    match: {path: "/wiki/*"}
    pool: app
    cache: {enabled: true, ttl: 1h}
    rewrite: {strip_prefix: /wiki/, forward_prefix: true, fix_location: true, judge: new_path}
  - name: office
    match: {path: /office}
    allow: [192.0.2.0/24]
    respond: {}
    refusals: [{status: 403, body: Use the VPN., headers: [{name: X-Help, value: vpn}]}]
  - name: place
    match: {path: "/places/{place-id}"}
    auth: {require: [key]}
    refusals: [{status: 401, body: Get a key.}]
    pool_by: customer
    split: [{pool: app, for: [acme]}, {pool: other}]
    rewrite: {query: {set: [{name: id, value: "${path.place-id}"}]}}
    request:
      set: [{name: X-Id, value: "${path.place-id}"}]
      json: {set: [{path: id, value: "${path.place-id}"}]}
`, sha256.Sum256([]byte("the-key-of-acme-for-routing")), app.Addr), nil)
	for _, path := range []string{"/a", "/a", "/b"} {
		resp, body := harness.Fetch(t, "GET", w.URL("/wiki"+path), "", "X-Forwarded-Prefix: /mine")
		if resp.Header.Get("Location") != "/wiki/login" || body != path+" [/wiki] [] " {
			t.Errorf("%s: %v, %q", path, resp.Header, body)
		}
	}
	resp, body := harness.Fetch(t, "GET", w.URL("/places/1"), "")
	if resp.StatusCode != 401 || body != "Get a key." || resp.Header.Get("WWW-Authenticate") == "" {
		t.Errorf("without a key: %d, %v, %q", resp.StatusCode, resp.Header, body)
	}
	resp, body = harness.Fetch(t, "GET", w.URL("/office"), "")
	if resp.StatusCode != 403 || body != "Use the VPN." || resp.Header.Get("X-Help") != "vpn" {
		t.Errorf("from outside the office: %d, %v, %q", resp.StatusCode, resp.Header, body)
	}
	_, body = harness.Fetch(t, "POST", w.URL("/places/a%20&b"), "{}", "X-Api-Key: the-key-of-acme-for-routing", "Content-Type: application/json")
	if want := `/places/a%20&b?id=a%20%26b [] [a%20&b] {"id":"a &b"}`; body != want {
		t.Errorf("got %s, want %s", body, want)
	}
}

func TestRoutingReportsTheTroubleOfASplit(t *testing.T) {
	t.Parallel()
	canary := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
alerts: {after: 0s}
dimensions: [{name: user, from: "header:x-user"}]
pools: [{name: stable, demo: {body: ok}}, {name: canary, endpoints: [{address: %q}]}, {name: idle, demo: {}}]
routes:
  - {name: ops, match: {path: "/ops/*", listeners: [web]}, pool: idle, rewrite: {strip_prefix: /ops}}
  - name: api
    match: {path: /api}
    sticky: user
    cache: {enabled: true, ttl: 1h}
    split: [{pool: stable, weight: 9}, {pool: canary, weight: 1}, {pool: idle}]
  - {name: site, pool: idle}
`, canary.Addr), nil)
	for user := range 100 { // The stable pool's stored response must not hide the canary.
		harness.Fetch(t, "GET", w.URL("/api"), "", "X-User: "+fmt.Sprint(user))
	}
	w.AwaitStatus("route api is failing: pool canary failed 100%", true)
	w.AwaitStatus("the pool idle has no weight", true)
	w.AwaitStatus("the route ops", false) // Its only listener is the public one, so no request can skip it.
}

func TestRoutingTakesOnlyAPathAsAnOuterPrefix(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header["X-Forwarded-Prefix"]) })
	w := harness.Start(t, fmt.Sprintf(`
admin: {address: "@admin"}
trusted_proxies: [127.0.0.1/32]
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}]}]
routes: [{name: wiki, match: {path: "/wiki/*"}, pool: app, rewrite: {strip_prefix: /wiki, forward_prefix: true}}]
`, app.Addr), nil)
	for outer, want := range map[string]string{"/eu/": "[/eu/wiki]", "//other.test": "[/wiki]", "/..": "[/wiki]"} {
		if _, got := harness.Fetch(t, "GET", w.URL("/wiki/a"), "", "X-Forwarded-Prefix: "+outer); got != want {
			t.Errorf("after %s, the prefix is %s, want %s", outer, got, want)
		}
	}
}

func TestRoutingEndsStreamsOfARouteThatBecomesInternal(t *testing.T) {
	t.Parallel()
	const config = harness.Base + `
listeners: [{name: web, address: "@web"}, {name: inner, address: "@inner"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: ops, match: {headers: [{name: x-ops}]}, pool: up}
  - {name: feed, match: {headers: [{name: x-feed}]}, pool: up}
  - {name: site, pool: up}
`
	w := harness.Start(t, config, map[string]string{"up": harness.Serve(t, harness.Endless(nil)).Addr})
	ending := w.OpenStreams(t, "X-Ops: 1")
	staying := w.OpenStreams(t, "X-Feed: 1")
	w.WriteConfig(strings.NewReplacer("x-ops}]", "x-ops}], listeners: [inner]", "x-feed}]", "x-feed}], listeners: [web]").Replace(config))
	w.API("POST", "/api/v1/config/reload", "", 200)
	harness.ExpectEnds(t, ending, staying)
}
