package security

import (
	"fmt"
	"net/http"
	"testing"

	"weir/tests/harness"
)

func TestBlocksSeeARewrittenPath(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	w := harness.Start(t, fmt.Sprintf(`
node: {data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}]}]
routes:
  - {name: api, match: {path: "/api/*"}, pool: app}
  - {name: judged, match: {path: "/v1/*"}, pool: app, rewrite: {strip_prefix: /v1, judge: new_path}}
  - {name: undecided, match: {path: "/v2/*"}, pool: app, rewrite: {strip_prefix: /v2}}
`, app.Addr), nil)
	w.Ctl(t, "block path=/api/a", 0, "`new_path`: undecided")
	w.Ctl(t, "block path=/v1/api/b", 0)
	for path, want := range map[string]int{"/api/a": 403, "/v1/api/a": 403, "/v1/api/b": 403, "/v1/api/c": 200, "/v2/api/a": 200} {
		if resp, _ := harness.Fetch(t, "GET", w.URL(path), ""); resp.StatusCode != want {
			t.Errorf("%s gets %d, want %d", path, resp.StatusCode, want)
		}
	}
}

func TestRewriteIntoAnotherHostsApplication(t *testing.T) {
	t.Parallel()
	app := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	w := harness.Start(t, fmt.Sprintf(`
node: {data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: %q}]}]
routes:
  - {name: cms, match: {hosts: [edit.test], path: "/cms/*"}, pool: app, allow: [10.0.0.1], rewrite: {strip_prefix: /cms}}
  - {name: media, match: {path: "/media/*"}, pool: app, rewrite: {strip_prefix: /media, judge: new_path}}
`, app.Addr), nil)
	if resp, _ := harness.Fetch(t, "GET", w.URL("/media/drafts"), ""); resp.StatusCode != 403 {
		t.Errorf("got %d, want 403", resp.StatusCode)
	}
}
