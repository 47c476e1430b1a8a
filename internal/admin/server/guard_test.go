package server

import (
	"strings"
	"testing"
)

func TestPeerAndHostMatterOnlyWithoutTokens(t *testing.T) {
	for _, c := range []struct {
		peer, host string
		want       int
	}{
		{"127.0.0.1:1", "127.0.0.1:9000", 200},
		{"[::1]:1", "[::1]:9000", 200},
		{"[::ffff:127.0.0.1]:1", "[::1]", 200},
		{"127.0.0.1:1", "LOCALHOST:9000", 200},
		{"127.0.0.1:1", "localhost.", 200},
		{"127.0.0.1:1", "", 200},
		{"127.0.0.1:1", "other.test:9000", 403},
		{"127.0.0.1:1", "localhost.other.test", 403},
		{"127.0.0.1:1", "127.0.0.1.other.test", 403},
		{"192.0.2.1:1", "127.0.0.1:9000", 403},
		{"", "127.0.0.1:9000", 403},
	} {
		r := newRequest("GET /metrics", "", tokenOf("admin"), "X-Forwarded-For: 127.0.0.1")
		r.RemoteAddr = c.peer
		r.Host = c.host
		what := "from " + c.peer + " to " + c.host
		expect(t, what, serve(newFixture(nil).HTTPServer(), r), c.want)
		expect(t, what+" with tokens", serve(newFixture(tokens).HTTPServer(), r), 200)

		r.URL.Path = "/whoami"
		expect(t, what+", forwarded with tokens", serve(newFixture(tokens).HTTPServer(), r), 200)
		r.Header.Del("X-Forwarded-For")
		expect(t, what+", to the API", serve(newFixture(nil).HTTPServer(), r), c.want)
	}
}

func TestCrossSiteRequests(t *testing.T) {
	for fields, want := range map[string]int{
		"Sec-Fetch-Site: same-origin":                             200,
		"Sec-Fetch-Site: none":                                    200,
		"Sec-Fetch-Site: same-site":                               403,
		"Sec-Fetch-Site: cross-site":                              403,
		"Origin: http://127.0.0.1:9000":                           200,
		"Origin: https://127.0.0.1:9000":                          200,
		"Origin: http://127.0.0.1:9001":                           403,
		"Origin: ftp://127.0.0.1:9000":                            403,
		"Origin: null":                                            403,
		"Origin: http://%":                                        403,
		"Origin: http://127.0.0.1:9000|Origin: http://other.test": 403,
		"Sec-Fetch-Site: same-origin|Origin: http://other.test":   403,
	} {
		all := append(strings.Split(fields, "|"), tokenOf("admin"))
		expect(t, fields, newFixture(nil).send("POST /api/v1/config/reload", "", all...), want)
		expect(t, fields+" with tokens", newFixture(tokens).send("POST /api/v1/config/reload", "", all...), want)
	}
}

func TestAnotherSiteMayOnlyLinkToTheConsole(t *testing.T) {
	f := newFixture(tokens)
	for _, c := range []struct {
		path, mode, destination string
		want                    int
	}{
		{"/console/", "navigate", "document", 200},
		{"/console/", "navigate", "iframe", 403},
		{"/console/", "no-cors", "document", 403},
		{"/api/v1/config", "navigate", "document", 403},
	} {
		w := f.send("GET "+c.path, "", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: "+c.mode, "Sec-Fetch-Dest: "+c.destination)
		if w.Code != c.want {
			t.Errorf("%+v: %d", c, w.Code)
		}
	}
}
