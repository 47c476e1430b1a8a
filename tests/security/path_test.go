package security

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"weir/tests/harness"
)

func TestPathAsSent(t *testing.T) {
	t.Parallel()
	var fetched atomic.Int64
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		fetched.Add(1)
		w.Header().Set("Cache-Control", "max-age=600")
		fmt.Fprint(w, r.RequestURI)
	})
	config := harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: strip, match: {path: /api/v1/*}, pool: up, rewrite: {strip_prefix: /api/v1, judge: client_path}}
  - {name: regex, match: {path: /old/*}, pool: up, rewrite: {regex: "^/old/(.*)", to: "/new/$1"}}
  - {name: loose, match: {path: "~^/files"}, pool: up, rewrite: {strip_prefix: /files, judge: client_path}}
  - {name: cached, match: {path: /cached/*}, pool: up, cache: {enabled: true}}
  - {name: moved, match: {path: /moved/*}, redirect: {to: "${uri}"}}
  - {name: once, match: {path: /once/*}, pool: up, encoded_slash: true}
  - {name: package, match: {path: "/npm/:name"}, pool: up, encoded_slash: true}
  - {name: admin, match: {path: /npm/admin/*}, respond: {status: 403}}
  - {name: all, pool: up}
policies:
  - {name: once, routes: [once], dimensions: [path], limit: 1, window: 1h}
`
	w := harness.Start(t, config+`  - {name: run, when: 'request.path == "/job:run"', limit: 1, window: 1h}`, map[string]string{"up": up.Addr})
	f := func(path, want string) {
		t.Helper()
		r := harness.Dial(t, w.Addr("web")).Ask("GET " + path + " HTTP/1.1\r\nHost: a.test\r\n\r\n")
		got := string(r.Body) + r.Get("location")
		if r.Status >= 400 {
			got = fmt.Sprint(r.Status)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	for _, path := range []string{"/img/https://cdn.test/a", "/%7eme/A|B/x^2/{id}", "/npm/@acme%2ftool", "/once/a/b|~@", "/job:run", "/cached/a/b", "/cached/a//b"} {
		f(path, path)
	}
	f("/a//b/%2e./%7E", "/a//%7E")
	f("//%61pi//v1/a//%7e", "/a//%7e")
	f("/old/a//%7e", "/new/a//%7e")
	f("/%6Fld/a", "/new/a")
	f("/files/v1..v2", "/v1..v2")
	f("//moved/a//b", "/moved/a//b")
	for _, path := range []string{"/once//a/b|~@", "/once/a%2Fb|~@", "/once%2f%2fa/b%7c%7E%40", "/job%3arun"} {
		f(path, "429")
	}
	for _, path := range []string{"/a%2Fb", "/npm/admin%2Fusers", "/npm/..%2Fsecret", "/files../npm/admin", "/files%2e.;a/npm/admin"} {
		f(path, "400")
	}

	before := fetched.Load()
	f("/cached/a//b", "/cached/a//b")
	hit := fetched.Load() == before
	harness.Dial(t, w.Addr("web")).Ask("DELETE /cached/a/b HTTP/1.1\r\nHost: a.test\r\n\r\n")
	f("/cached/a//b", "/cached/a//b")
	if !hit || fetched.Load() != before+2 {
		t.Errorf("a spelling must be stored (%v), and forgotten with the others (%d fetches)", hit, fetched.Load()-before)
	}

	w = harness.Start(t, config+`  - {name: run, when: 'request.path == "/job%3Arun"', limit: 1, window: 1h}`, map[string]string{"up": up.Addr})
	f("/job%3arun", "/job%3arun")
	f("/job%3arun", "429")
}
