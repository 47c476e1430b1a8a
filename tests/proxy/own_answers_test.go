package proxy

import (
	"net/http"
	"strings"
	"testing"

	"weir/tests/harness"
)

// reflectFields answers with each field of the request as Saw-Name.
func reflectFields(w http.ResponseWriter, r *http.Request) {
	for name, values := range r.Header {
		w.Header()["Saw-"+name] = values
	}
	w.Header().Set("Access-Control-Allow-Origin", "https://endpoint.test")
}

func TestCORS(t *testing.T) {
	harness.EachProtocol(t, `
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
`, reflectFields, func(_ *testing.T, v harness.Visitor) {
		const allow = "Access-Control-Allow-"
		preflight := func(path, origin, method, fields string) string {
			return "OPTIONS " + path + " | Origin: " + origin + " | Access-Control-Request-Method: " + method + " | Access-Control-Request-Headers: " + fields
		}
		for _, origin := range []string{"https://app.test", "https://a.shop.test", "https://a.b.shop.test"} {
			v.Expect(preflight("/api", origin, "PUT", "x-version"), 204, allow+"Origin: "+origin, allow+"Methods: PUT", allow+"Headers: x-version",
				allow+"Credentials: true", "Access-Control-Max-Age: 3600", "Vary: Origin…", "RateLimit: ")
		}
		for _, origin := range []string{"http://app.test", "https://app.test.evil", "https://shop.test", "https://evilshop.test", "https://app.test:8443", "null"} {
			v.Expect(preflight("/api", origin, "PUT", "x-version"), 403, allow+"Origin: ")
		}
		v.Expect(preflight("/api", "https://app.test", "DELETE", "x-version"), 403, allow+"Origin: ")
		v.Expect(preflight("/api", "https://app.test", "PUT", "x-other,x-version"), 403, allow+"Origin: ")
		v.Expect(preflight("/other", "https://app.test", "PUT", ""), 200, allow+"Origin: https://endpoint.test")
		v.Expect(preflight("/public", "https://any.test", "PATCH", "authorization"), 204, allow+"Origin: *", allow+"Headers: authorization")

		v.Expect("PUT /api | X-Version: 2 | Origin: https://evil.test", 200, allow+"Origin: ", "Vary: Origin")
		for _, status := range []int{200, 429} {
			v.Expect("PUT /api | X-Version: 2 | Origin: https://app.test", status, allow+"Origin: https://app.test", allow+"Credentials: true",
				"Access-Control-Expose-Headers: Retry-After…")
		}
		v.Expect("GET /cached | Origin: https://a.test", 200, allow+"Origin: https://a.test")
		v.Expect("GET /cached | Origin: https://b.test", 200, allow+"Origin: https://b.test", "Saw-Origin: https://a.test")
		v.Expect("GET /public", 200, allow+"Origin: *", "Vary: ")
	})
}

func TestRefusalsFitTheirClients(t *testing.T) {
	harness.EachProtocol(t, `
pools: [{name: gone, endpoints: [{address: "@gone"}]}]
routes:
  - name: all
    pool: gone
    response:
      set: [{name: Access-Control-Allow-Origin, value: "*"}, {name: Cache-Control, value: public}, {name: Content-Type, value: text/html}]
      add: [{name: X-Route, value: "${route}"}]
policies: [{name: none, when: 'request.path == "/limited"', limit: 1, window: 1h, cost: "2"}]
`, reflectFields, func(t *testing.T, v harness.Visitor) {
		for path, status := range map[string]int{"/limited": 429, "/": 503} {
			v.Expect("GET "+path, status, "Access-Control-Allow-Origin: *", "Access-Control-Expose-Headers: Retry-After…", "X-Route: all",
				"Cache-Control: no-store", "Content-Type: application/problem+json")
		}
		types := []string{"application/grpc-web", "application/grpc-web+proto", "application/grpc-web-text"}
		if strings.Contains(t.Name(), "h2") {
			types = append(types, "application/grpc+json")
		}
		for _, typ := range types {
			v.Expect("POST /limited | Content-Type: "+typ, 200, "Content-Type: "+typ, "Grpc-Status: 8", "X-Route: all")
			v.Expect("POST / | Grpc-Timeout: 0n | Content-Type: "+typ, 200, "Grpc-Status: 4")
		}
	})
}

func TestHops(t *testing.T) {
	harness.EachProtocol(t, `
pools: [{name: up, endpoints: [{address: "@up"}]}, {name: self, endpoints: [{address: "@web"}]}]
routes:
  - {name: loop, match: {path: /loop}, pool: self}
  - {name: cached-loop, match: {path: /cached-loop}, pool: self, cache: {enabled: true}, timeout: 5s}
  - {name: via, match: {path: /via}, pool: up, via: true}
  - {name: all, pool: up}
`, reflectFields, func(t *testing.T, v harness.Visitor) {
		v.Expect("GET /loop", 508, "Weir-Reason: loop")
		if n := v.Metric("weir_http_requests_total"); n > 10 {
			t.Errorf("one request became %v", n)
		}
		v.Expect("GET /cached-loop", 508)
		v.Expect("GET / | Weir-Hops: 3", 200, "Saw-Weir-Hops: 4", "Saw-Via: ", "Via: ")
		version := "1.1"
		if strings.Contains(t.Name(), "h2") {
			version = "2"
		}
		v.Expect("GET /via | Via: 1.1 cdn", 200, "Saw-Via: 1.1 cdn + "+version+" weir", "Via: 1.1 weir")

		v.Expect("OPTIONS / | Max-Forwards: 0", 204)
		v.Expect("OPTIONS / | Max-Forwards: 5", 200, "Saw-Max-Forwards: 4")
		v.Expect("GET / | Max-Forwards: 0", 200, "Saw-Max-Forwards: 0")

		const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		v.Expect("GET / | Tracestate: a=b | Traceparent: "+parent, 200, "Saw-Tracestate: a=b", "Saw-Traceparent: "+parent)
		v.Expect("GET / | Tracestate: a=b | Traceparent: "+strings.ToUpper(parent), 200, "Saw-Tracestate: ", "Saw-Traceparent: ")
		v.Expect("GET / | Tracestate: a=b", 200, "Saw-Tracestate: ")
	})
}

func TestBehindABalancer(t *testing.T) {
	t.Parallel()
	start := func(trusted string) harness.Visitor {
		w := harness.Start(t, harness.Base+`
trusted_proxies: [`+trusted+`]
listeners: [{name: web, address: "@web", redirect_https: true, redirect_port: 8443}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
policies: [{name: once, dimensions: [ip], limit: 1, window: 1h}]
`, map[string]string{"up": harness.ServeBoth(t, reflectFields)})
		c := harness.H2(t)
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		return harness.Visitor{Weir: w, HTTP: c, Origin: w.URL("")}
	}
	v := start("127.0.0.0/8")
	v.Expect("GET /a//b?c | Host: a.test:80 | X-Forwarded-Proto: http", 308, "Location: https://a.test:8443/a//b?c")
	v.Expect("GET / | X-Forwarded-Proto: HTTPS, http", 200)
	v.Expect("GET / | Forwarded: for=192.0.2.1;proto=https", 200, "Saw-X-Forwarded-For: 192.0.2.1, 127.0.0.1", "Saw-X-Forwarded-Proto: https")
	v.Expect("GET / | Forwarded: for=192.0.2.2;proto=https", 200)
	v.Expect("GET / | Forwarded: for=192.0.2.3;proto=https | X-Forwarded-For: 192.0.2.1", 429)
	if r := harness.Dial(t, v.Addr("web")).Ask("GET /x HTTP/1.0\r\n\r\n"); r.Status != 400 {
		t.Errorf("without a Host: %d %s", r.Status, r.Get("location"))
	}
	start("10.0.0.0/8").Expect("GET / | X-Forwarded-Proto: https | Forwarded: proto=https", 308)
}
