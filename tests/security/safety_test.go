package security

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

func TestEditThatOpensAGuardedPathIsRefused(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fixtures.SafetyBase+`
routes:
  - {name: admin, match: {path: "/admin/*"}, pool: app, auth: {require: [key]}}
  - {name: site, pool: app}
`, nil)
	earlier := harness.ReadPage(t, w.Config)
	const advice = "write /admin/* to protect those too"

	w.Rewrite(t, "/admin/*", "/admin/")
	w.Ctl(t, "reload", 1, advice)
	if got, _ := harness.Fetch(t, "GET", w.URL("/admin/users"), ""); got.StatusCode != http.StatusUnauthorized {
		t.Errorf("after the refused reload, GET /admin/users gets %d, want 401", got.StatusCode)
	}
	if out := harness.StartFails(t, w.Config); !strings.Contains(out, advice) {
		t.Errorf("a start says %q, want %q", out, advice)
	}

	// The edit that closes a hole can be reviewed, and the one that opens it can't.
	closed := w.Config + ".closed"
	harness.NoError(t, os.WriteFile(closed, []byte(earlier), 0o600))
	shell := harness.Terminal{T: t, Dir: w.Dir, In: w.In}
	shell.Run("weir diff "+w.Config+" "+closed, 0, "/admin/ -> /admin/*")
	shell.Run("weir diff "+closed+" "+w.Config, 1, advice)
}

func TestFallbackKeepsTheStatusOfItsRefusal(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(fixtures.SafetyBase, "pools: [", `pools: [{name: dead, endpoints: [{address: "127.0.0.1:1"}]}, `, 1)+`
routes:
  - {name: limited, match: {path: /limited}, pool: app, fallback: {on: [limited], respond: {body: later}}}
  - {name: written, match: {path: /written}, pool: app, fallback: {on: [limited], respond: {body: later, status: 200}}}
  - {name: dead, match: {path: /dead}, pool: dead, fallback: {on: [no_endpoint], respond: {body: later}}}
  - {name: plain, pool: dead}
policies: [{name: once, routes: [limited, written], limit: 1, window: 1h}]
`, nil)
	harness.Fetch(t, "GET", w.URL("/limited"), "")
	withoutFallback, _ := harness.Fetch(t, "GET", w.URL("/plain"), "")
	for path, want := range map[string]int{
		"/limited": http.StatusTooManyRequests,
		"/written": http.StatusOK,
		"/dead":    withoutFallback.StatusCode,
	} {
		if got, body := harness.Fetch(t, "GET", w.URL(path), ""); got.StatusCode != want || body != "later" {
			t.Errorf("GET %s gets %d %q, want %d and the fallback's body", path, got.StatusCode, body, want)
		}
	}
}

// TestCustomerWithoutAPlan restarts a gateway whose store had such a customer before a plan excluded a route.
func TestCustomerWithoutAPlan(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, fixtures.SafetyBase+`
routes:
  - {name: export, match: {path: /export}, pool: app, auth: {require: [key]}}
  - {name: api, pool: app, auth: {require: [key]}}
plans: [{name: free}, {name: gold}]
`, nil)
	w.APIShows("POST", "customers", `{"name": "old"}`, http.StatusCreated)
	w.Stop()

	const problem = "customers without a plan may use routes that plans exclude (export)"
	w.Rewrite(t, "{name: free}", "{name: free, routes: [api]}")
	w = w.Again()
	w.AwaitStatus(problem, true)
	w.APIShows("POST", "customers", `{"name": "new"}`, http.StatusUnprocessableEntity, problem)
	w.APIShows("PATCH", "customers/old", `{"suspended": true}`, http.StatusOK)
	w.APIShows("PATCH", "customers/old", `{"plan": "free"}`, http.StatusOK)
	w.AwaitStatus(problem, false)
	w.APIShows("PATCH", "customers/old", `{"plan": ""}`, http.StatusUnprocessableEntity, problem)
}
