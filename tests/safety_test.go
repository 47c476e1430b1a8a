package tests

import (
	"net/http"
	"os"
	"strings"
	"testing"
)

const safetyBase = `
node: {name: test, data_dir: "@dir/data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, demo: {}}]
`

func TestEditThatOpensAGuardedPathIsRefused(t *testing.T) {
	t.Parallel()
	w := startWeir(t, safetyBase+`
routes:
  - {name: admin, match: {path: "/admin/*"}, pool: app, auth: {require: [key]}}
  - {name: site, pool: app}
`, nil)
	earlier := readPage(t, w.config)
	const advice = "write /admin/* to protect those too"

	w.rewrite(t, "/admin/*", "/admin/")
	w.ctl(t, "reload", 1, advice)
	if got, _ := fetch(t, "GET", w.url("/admin/users"), ""); got.StatusCode != http.StatusUnauthorized {
		t.Errorf("after the refused reload, GET /admin/users gets %d, want 401", got.StatusCode)
	}
	if out := startFails(t, w.config); !strings.Contains(out, advice) {
		t.Errorf("a start says %q, want %q", out, advice)
	}

	// The edit that closes a hole can be reviewed, and the one that opens it can't.
	closed := w.config + ".closed"
	noError(t, os.WriteFile(closed, []byte(earlier), 0o600))
	shell := terminal{t, w.dir, w.in}
	shell.run("weir diff "+w.config+" "+closed, 0, "/admin/ -> /admin/*")
	shell.run("weir diff "+closed+" "+w.config, 1, advice)
}

func TestFallbackKeepsTheStatusOfItsRefusal(t *testing.T) {
	t.Parallel()
	w := startWeir(t, strings.Replace(safetyBase, "pools: [", `pools: [{name: dead, endpoints: [{address: "127.0.0.1:1"}]}, `, 1)+`
routes:
  - {name: limited, match: {path: /limited}, pool: app, fallback: {on: [limited], respond: {body: later}}}
  - {name: written, match: {path: /written}, pool: app, fallback: {on: [limited], respond: {body: later, status: 200}}}
  - {name: dead, match: {path: /dead}, pool: dead, fallback: {on: [no_endpoint], respond: {body: later}}}
  - {name: plain, pool: dead}
policies: [{name: once, routes: [limited, written], limit: 1, window: 1h}]
`, nil)
	fetch(t, "GET", w.url("/limited"), "")
	withoutFallback, _ := fetch(t, "GET", w.url("/plain"), "")
	for path, want := range map[string]int{
		"/limited": http.StatusTooManyRequests,
		"/written": http.StatusOK,
		"/dead":    withoutFallback.StatusCode,
	} {
		if got, body := fetch(t, "GET", w.url(path), ""); got.StatusCode != want || body != "later" {
			t.Errorf("GET %s gets %d %q, want %d and the fallback's body", path, got.StatusCode, body, want)
		}
	}
}

// TestCustomerWithoutAPlan restarts a gateway whose store had such a customer before a plan excluded a route.
func TestCustomerWithoutAPlan(t *testing.T) {
	t.Parallel()
	w := startWeir(t, safetyBase+`
routes:
  - {name: export, match: {path: /export}, pool: app, auth: {require: [key]}}
  - {name: api, pool: app, auth: {require: [key]}}
plans: [{name: free}, {name: gold}]
`, nil)
	w.apiShows("POST", "customers", `{"name": "old"}`, http.StatusCreated)
	w.stop()

	const problem = "customers without a plan may use routes that plans exclude (export)"
	w.rewrite(t, "{name: free}", "{name: free, routes: [api]}")
	w = w.again()
	w.awaitStatus(problem, true)
	w.apiShows("POST", "customers", `{"name": "new"}`, http.StatusUnprocessableEntity, problem)
	w.apiShows("PATCH", "customers/old", `{"suspended": true}`, http.StatusOK)
	w.apiShows("PATCH", "customers/old", `{"plan": "free"}`, http.StatusOK)
	w.awaitStatus(problem, false)
	w.apiShows("PATCH", "customers/old", `{"plan": ""}`, http.StatusUnprocessableEntity, problem)
}
