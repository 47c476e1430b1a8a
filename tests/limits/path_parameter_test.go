package limits

import (
	"net/http"
	"testing"

	"weir/tests/harness"
)

func TestLimitByAPathParameter(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: org, from: "path:org"}]
pools: [{name: app, demo: {}}]
routes:
  - {name: orgs, match: {path: "/api/orgs/{org}/*"}, rewrite: {strip_prefix: /api, judge: client_path}, pool: app}
  - {name: rest, match: {path: "/api/*"}, pool: app}
policies: [{name: per-org, dimensions: [org], limit: 2, window: 24h}]
`, nil)
	w.Send(t, "GET", "/api/orgs/acme/repos").Has("status 200")
	w.Send(t, "GET", "/api/orgs/acme/members").Has("status 200")
	for _, path := range []string{"/api/orgs/acme/a", "/api/orgs/%61cme/a", "/api/orgs/ACME/a", "/api/Orgs/acme/a", "/api/orgs/acme;v=1/a"} {
		w.Send(t, "GET", path).Has("status 429")
	}
	w.Send(t, "GET", "/api/orgs/other/repos").Has("status 200")
	w.Send(t, "GET", "/api/users/acme").Has("status 200").Lacks("per-org")
	w.ExpectCall(http.StatusOK, "GET keys", "", "per-org")
}
