package security

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

var spelledConfig = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@app"}]}, {name: other, endpoints: [{address: "@app"}]}]
customers: [{name: acme, keys: [{sha256: "` + fixtures.SHA256Of(fixtures.DecidedKey) + `"}]}]
routes:
  - {name: admin-styles, match: {path: '~^/admin/.*\.css$'}, pool: app}
  - {name: v1-styles, match: {path: '~^/v1/.*\.css$'}, pool: app}
  - {name: assets, match: {path: '~\.css$'}, pool: app}
  - {name: admin, match: {path: "/admin/*"}, pool: app, auth: {require: [key]}}
  - {name: export, match: {path: /export}, pool: app, auth: {require: [key]}}
  - {name: bills, match: {path: "/users/:id/bills"}, pool: app, allow: [192.0.2.0/24]}
  - {name: internal, match: {path: "/internal/*"}, respond: {status: 404}}
  - {name: reports, match: {path: '~^/reports/[0-9]+$'}, pool: app, auth: {require: [key]}}
  - {name: login, match: {path: /login}, pool: app}
  - {name: v1, match: {path: "/v1/*"}, pool: app, auth: {require: [key]}, rewrite: {strip_prefix: /v1, judge: client_path}, encoded_slash: true}
  - {name: feeds, match: {path: '~^/(atom|Rss)$'}, pool: app, auth: {require: [key]}, rewrite: {regex: '^/(atom|Rss)$', to: '/feeds/$1'}}
  - {name: wiki, match: {path: "/wiki/staff", exact_spelling: true}, pool: app, auth: {require: [key]}}
  - {name: elsewhere, match: {path: /elsewhere, exact_spelling: true}, pool: other, auth: {require: [key]}}
  - {name: site, pool: app, rewrite: {judge: client_path}}
policies: [{name: logins, routes: [login], dimensions: [path], limit: 2, window: 1h}]
`

func TestSpellingsOfAGuardedPath(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, r.RequestURI) })
	w := harness.Start(t, spelledConfig, map[string]string{"app": app.Addr})
	f := func(path, fields, want string) {
		t.Helper()
		r := harness.Dial(t, w.Addr("web")).Ask("GET " + path + " HTTP/1.1\r\nHost: a.test\r\n" + fields + "\r\n")
		got := string(r.Body)
		if r.Status >= 400 {
			got = fmt.Sprint(r.Status)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	for _, path := range []string{"/Admin/users", "/%41dmin", "/admin;v=1/users", "/;/admin/users", "/admin/users;.css", "/export/", "/Reports/7/"} {
		f(path, "", "401")
	}
	f("/Users/7/bills/", "", "403")
	f("/Internal/metrics", "", "404")
	for _, path := range []string{"/Shop/", "/administration", "/admin/main.css", "/Wiki/Staff", "/Elsewhere"} {
		f(path, "", path)
	}

	// The endpoint gets the client's spelling, except where a rewrite must find its prefix.
	key := "X-Api-Key: " + fixtures.DecidedKey + "\r\n"
	f("/Admin/Users/?a=B", key, "/Admin/Users/?a=B")
	f("/V1/Users?a=B", key, "/Users?a=B")
	f("/v1/a%2Fb", key, "/a%2Fb")
	f("/V1/a%2Fb", key, "404")
	f("/ATOM", key, "/feeds/atom")
	f("/RSS", key, "404")
	f("/V1/..%3Bx/admin", key, "400")

	// All spellings share one bucket.
	f("/login", "", "/login")
	f("/LOGIN/", "", "/LOGIN/")
	f("/login;1", "", "429")

	w.Ctl(t, "explain GET /Admin/users", 0, "may interpret the path as /admin/users")
}

// TestLongSpellingsAtExpress first asks Express which spellings it serves as a guarded path. The gateway must let none of them pass.
func TestLongSpellingsAtExpress(t *testing.T) {
	need.Long(t)
	t.Parallel()
	app := harness.StartNodeApp(t, "express", nil)
	w := harness.Start(t, spelledConfig, map[string]string{"app": app})
	isServed := func(address, path string) bool {
		return string(harness.Dial(t, address).Ask("GET "+path+" HTTP/1.1\r\nHost: a.test\r\n\r\n").Body) == "secret"
	}
	changes := []func(string) string{
		func(path string) string { return path },
		strings.ToUpper,
		func(path string) string { return "/" + strings.ToUpper(path[1:2]) + path[2:] },
		func(path string) string { return path + "/" },
		func(path string) string { return path + ";v=1" },
		func(path string) string { return "/" + strings.Replace(path[1:], "/", "//", 1) },
		func(path string) string { return "/" + strings.Replace(path[1:], "/", ";v=1/", 1) },
		func(path string) string { return strings.Replace(path, "/7/", "/;7/", 1) },
		func(path string) string { return fmt.Sprintf("/%%%X%s", path[1], path[2:]) },
	}
	served := map[string]bool{}
	for _, path := range []string{"/admin/users", "/export", "/users/7/bills", "/internal/metrics", "/reports/2026"} {
		for _, first := range changes {
			for _, second := range changes {
				if spelled := second(first(path)); spelled != path && isServed(app, spelled) {
					served[spelled] = true
				}
			}
		}
	}
	if !served["/Admin/users"] || !served["/EXPORT/"] {
		t.Fatalf("Express is stricter than expected: it serves only %v", served)
	}
	for path := range served {
		if isServed(w.Addr("web"), path) {
			t.Errorf("%s passes the gateway without a key", path)
		}
	}
	t.Logf("Express serves %d other spellings", len(served))
}

func TestSpellingsOfALimitedPath(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
routes:
  - {name: links, match: {path: "/s/*", exact_spelling: true}, respond: {body: ok}}
  - {name: files, match: {path: "/files/*"}, respond: {body: ok}}
  - {name: site, respond: {body: ok}}
policies:
  - {name: logins, when: 'request.path == "/signIn"', limit: 1, window: 1h}
  - {name: exports, when: 'path.startsWith("/export/")', limit: 1, window: 1h}
  - {name: each, routes: [links, files], dimensions: [path], limit: 1, window: 1h}
`, nil)
	expect := func(status int, paths ...string) {
		for _, path := range paths {
			if resp, _ := harness.Fetch(t, "GET", w.URL(path), ""); resp.StatusCode != status {
				t.Errorf("%s: %s, want %d", path, resp.Status, status)
			}
		}
	}
	expect(200, "/signin", "/export/a", "/files/A", "/files/b", "/s/ab", "/s/aB", "/Other")
	expect(429, "/signIn", "/SIGNIN/", "/Export/b", "/export;x/b", "/files/a", "/files/b/", "/files/b;1", "/s/aB")
}
