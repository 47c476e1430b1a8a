package server

import (
	"net/http"
	"strings"
	"testing"
)

func TestForwardingHeaders(t *testing.T) {
	for field, want := range map[string]int{
		"X-Forwarded-For: 192.0.2.1":       403,
		"x-forwarded-for: 127.0.0.1":       403,
		"X-Forwarded-For: ":                403,
		"X-Forwarded-Proto: https":         403,
		"X-Forwarded-Host: shop.example":   403,
		"Forwarded: for=192.0.2.1":         403,
		"Via: 1.1 varnish":                 403,
		"Weir-Hops: 1":                     403,
		"X-Real-IP: 192.0.2.1":             403,
		"CF-Connecting-IP: 192.0.2.1":      403,
		"X-Envoy-Internal: true":           403,
		"X-Original-URI: /":                403,
		"X-Request-Id: 1":                  200,
		"Traceparent: 00-1-2-01":           200,
		"X-Requested-With: XMLHttpRequest": 200,
	} {
		for _, line := range []string{"GET /api/v1/config", "POST /api/v1/config/reload", "GET /console/"} {
			f := newFixture(nil)
			w := f.send(line, "", field)
			if w.Code != want {
				t.Errorf("%s with %q: status %d, want %d", line, field, w.Code, want)
			}
			if want == 403 && (f.writes > 0 || !strings.Contains(w.Body.String(), "admin.tokens")) {
				t.Errorf("%s with %q: got %d writes and %s, want none and a hint at admin.tokens", line, field, f.writes, w.Body)
			}
		}
		expect(t, field+" with tokens", newFixture(tokens).send("POST /api/v1/config/reload", "", field, tokenOf("admin")), 200)
	}
}

func overHTTP10(r *http.Request) *http.Request {
	r.Proto = "HTTP/1.0"
	r.ProtoMinor = 0
	return r
}

func TestHTTP10NeedsTokens(t *testing.T) {
	r := overHTTP10(newRequest("GET /api/v1/config", "", tokenOf("viewer")))
	expect(t, "without tokens", serve(newFixture(nil).HTTPServer(), r), 403)
	expect(t, "with tokens", serve(newFixture(tokens).HTTPServer(), r), 200)
}

func TestProbesMayBeForwarded(t *testing.T) {
	for _, line := range []string{"GET /livez", "GET /readyz", "HEAD /readyz", "GET /metrics"} {
		r := overHTTP10(newRequest(line, "", "X-Forwarded-For: 192.0.2.1"))
		expect(t, line, serve(newFixture(nil).HTTPServer(), r), 200)
	}
	for _, line := range []string{"GET /api/v1/metrics", "GET /metrics/../api/v1/config", "GET /readyz/"} {
		expect(t, line, serve(newFixture(nil).HTTPServer(), overHTTP10(newRequest(line, ""))), 403)
	}
}
