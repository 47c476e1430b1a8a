package tests

import (
	"net/http"
	"strings"
	"testing"
)

// reflectFields answers with each field of the request as Saw-Name.
func reflectFields(w http.ResponseWriter, r *http.Request) {
	for name, values := range r.Header {
		w.Header()["Saw-"+name] = values
	}
	w.Header().Set("Access-Control-Allow-Origin", "https://endpoint.test")
}

// expect sends "METHOD /path" with the fields that follow it behind " | ". Of each wanted field the response must have the value:
// none if it is empty, and one that begins so if it ends in "…".
func (v visitor) expect(request string, status int, wanted ...string) {
	v.t.Helper()
	lines := strings.Split(request, " | ")
	method, path, _ := strings.Cut(lines[0], " ")
	resp, body := v.ask(method, path, lines[1:]...)
	if resp.StatusCode != status {
		v.t.Errorf("%s: %d %s, want %d", request, resp.StatusCode, body, status)
	}
	for _, field := range wanted {
		name, want, _ := strings.Cut(field, ": ")
		want, open := strings.CutSuffix(want, "…")
		if got := strings.Join(resp.Header.Values(name), " + "); got != want && !(open && strings.HasPrefix(got, want)) {
			v.t.Errorf("%s: %s is %q, want %q", request, name, got, want)
		}
	}
}

func TestCORS(t *testing.T) {
	eachProtocol(t, `
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - name: api
    match: {path: /api, methods: [PUT, DELETE], headers: [{name: x-version, value: "2"}]}
    pool: up
    cors: {origins: ["https://app.test", "https://*.shop.test"], methods: [PUT], headers: [X-Version], credentials: true, max_age: 1h}
  - {name: cached, match: {path: /cached}, pool: up, cache: {enabled: true, ttl: 1h}, cors: {origins: ["https://*.test"]}}
  - {name: public, match: {path: /public}, respond: {body: ok}, cors: {origins: ["*"]}}
  - {name: all, pool: up}
policies: [{name: twice, routes: [api], limit: 2, window: 1h}]
`, reflectFields, func(_ *testing.T, v visitor) {
		const allow = "Access-Control-Allow-"
		preflight := func(path, origin, method, fields string) string {
			return "OPTIONS " + path + " | Origin: " + origin + " | Access-Control-Request-Method: " + method + " | Access-Control-Request-Headers: " + fields
		}
		for _, origin := range []string{"https://app.test", "https://a.shop.test", "https://a.b.shop.test"} {
			v.expect(preflight("/api", origin, "PUT", "x-version"), 204, allow+"Origin: "+origin, allow+"Methods: PUT", allow+"Headers: x-version",
				allow+"Credentials: true", "Access-Control-Max-Age: 3600", "Vary: Origin…", "RateLimit: ")
		}
		for _, origin := range []string{"http://app.test", "https://app.test.evil", "https://shop.test", "https://evilshop.test", "https://app.test:8443", "null"} {
			v.expect(preflight("/api", origin, "PUT", "x-version"), 403, allow+"Origin: ")
		}
		v.expect(preflight("/api", "https://app.test", "DELETE", "x-version"), 403, allow+"Origin: ")
		v.expect(preflight("/api", "https://app.test", "PUT", "x-other,x-version"), 403, allow+"Origin: ")
		v.expect(preflight("/other", "https://app.test", "PUT", ""), 200, allow+"Origin: https://endpoint.test")
		v.expect(preflight("/public", "https://any.test", "PATCH", "authorization"), 204, allow+"Origin: *", allow+"Headers: authorization")

		v.expect("PUT /api | X-Version: 2 | Origin: https://evil.test", 200, allow+"Origin: ", "Vary: Origin")
		for _, status := range []int{200, 429} {
			v.expect("PUT /api | X-Version: 2 | Origin: https://app.test", status, allow+"Origin: https://app.test", allow+"Credentials: true",
				"Access-Control-Expose-Headers: Retry-After…")
		}
		v.expect("GET /cached | Origin: https://a.test", 200, allow+"Origin: https://a.test")
		v.expect("GET /cached | Origin: https://b.test", 200, allow+"Origin: https://b.test", "Saw-Origin: https://a.test")
		v.expect("GET /public", 200, allow+"Origin: *", "Vary: ")
	})
}

func TestRefusalsFitTheirClients(t *testing.T) {
	eachProtocol(t, `
pools: [{name: gone, endpoints: [{address: "@gone"}]}]
routes:
  - name: all
    pool: gone
    response:
      set: [{name: Access-Control-Allow-Origin, value: "*"}, {name: Cache-Control, value: public}, {name: Content-Type, value: text/html}]
      add: [{name: X-Route, value: "${route}"}]
policies: [{name: none, when: 'request.path == "/limited"', limit: 1, window: 1h, cost: "2"}]
`, reflectFields, func(t *testing.T, v visitor) {
		for path, status := range map[string]int{"/limited": 429, "/": 503} {
			v.expect("GET "+path, status, "Access-Control-Allow-Origin: *", "Access-Control-Expose-Headers: Retry-After…", "X-Route: all",
				"Cache-Control: no-store", "Content-Type: application/problem+json")
		}
		types := []string{"application/grpc-web", "application/grpc-web+proto", "application/grpc-web-text"}
		if strings.Contains(t.Name(), "h2") {
			types = append(types, "application/grpc+json")
		}
		for _, typ := range types {
			v.expect("POST /limited | Content-Type: "+typ, 200, "Content-Type: "+typ, "Grpc-Status: 8", "X-Route: all")
			v.expect("POST / | Grpc-Timeout: 0n | Content-Type: "+typ, 200, "Grpc-Status: 4")
		}
	})
}

func TestHops(t *testing.T) {
	eachProtocol(t, `
pools: [{name: up, endpoints: [{address: "@up"}]}, {name: self, endpoints: [{address: "@web"}]}]
routes:
  - {name: loop, match: {path: /loop}, pool: self}
  - {name: cached-loop, match: {path: /cached-loop}, pool: self, cache: {enabled: true}, timeout: 5s}
  - {name: via, match: {path: /via}, pool: up, via: true}
  - {name: all, pool: up}
`, reflectFields, func(t *testing.T, v visitor) {
		v.expect("GET /loop", 508, "Weir-Reason: loop")
		if n := v.metric("weir_http_requests_total"); n > 10 {
			t.Errorf("one request became %v", n)
		}
		v.expect("GET /cached-loop", 508)
		v.expect("GET / | Weir-Hops: 3", 200, "Saw-Weir-Hops: 4", "Saw-Via: ", "Via: ")
		version := "1.1"
		if strings.Contains(t.Name(), "h2") {
			version = "2"
		}
		v.expect("GET /via | Via: 1.1 cdn", 200, "Saw-Via: 1.1 cdn + "+version+" weir", "Via: 1.1 weir")

		v.expect("OPTIONS / | Max-Forwards: 0", 204)
		v.expect("OPTIONS / | Max-Forwards: 5", 200, "Saw-Max-Forwards: 4")
		v.expect("GET / | Max-Forwards: 0", 200, "Saw-Max-Forwards: 0")

		const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		v.expect("GET / | Tracestate: a=b | Traceparent: "+parent, 200, "Saw-Tracestate: a=b", "Saw-Traceparent: "+parent)
		v.expect("GET / | Tracestate: a=b | Traceparent: "+strings.ToUpper(parent), 200, "Saw-Tracestate: ", "Saw-Traceparent: ")
		v.expect("GET / | Tracestate: a=b", 200, "Saw-Tracestate: ")
	})
}

func TestBehindABalancer(t *testing.T) {
	t.Parallel()
	start := func(trusted string) visitor {
		w := startWeir(t, base+`
trusted_proxies: [`+trusted+`]
listeners: [{name: web, address: "@web", redirect_https: true, redirect_port: 8443}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
policies: [{name: once, dimensions: [ip], limit: 1, window: 1h}]
`, map[string]string{"up": serveBoth(t, reflectFields)})
		c := h2(t)
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		return visitor{w, c, w.url("")}
	}
	v := start("127.0.0.0/8")
	v.expect("GET /a//b?c | Host: a.test:80 | X-Forwarded-Proto: http", 308, "Location: https://a.test:8443/a//b?c")
	v.expect("GET / | X-Forwarded-Proto: HTTPS, http", 200)
	v.expect("GET / | Forwarded: for=192.0.2.1;proto=https", 200, "Saw-X-Forwarded-For: 192.0.2.1, 127.0.0.1", "Saw-X-Forwarded-Proto: https")
	v.expect("GET / | Forwarded: for=192.0.2.2;proto=https", 200)
	v.expect("GET / | Forwarded: for=192.0.2.3;proto=https | X-Forwarded-For: 192.0.2.1", 429)
	if r := dial(t, v.addr("web")).ask("GET /x HTTP/1.0\r\n\r\n"); r.status != 400 {
		t.Errorf("without a Host: %d %s", r.status, r.get("location"))
	}
	start("10.0.0.0/8").expect("GET / | X-Forwarded-Proto: https | Forwarded: proto=https", 308)
}
