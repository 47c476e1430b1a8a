package gateway

import (
	"fmt"
	"strings"
	"testing"

	"weir/gateway/auth"
	"weir/gateway/policy"
)

const byOrg = `dimensions: [{name: org, from: "path:org"}]
pools: [{name: app, endpoints: [{address: "127.0.0.1:9"}]}]
routes:
  - {name: repos, match: {path: "/orgs/{org}/*"}, pool: app}
  - {name: old, match: {path: "/v1/teams/:org"}, rewrite: {regex: "^/v1/teams/(.*)", to: "/legacy/x/$1", judge: new_path}, pool: app}
  - {name: files, match: {path: "~^/files/(?P<org>[^/]+)/"}, pool: app}
  - {name: mirror, match: {path: "/mirror/*"}, rewrite: {strip_prefix: /mirror, judge: new_path}, pool: app}
  - {name: rest, pool: app}
policies: [{name: rate, dimensions: [org], limit: 2, window: 1h}]
`

func TestDimensionFromAPathParameter(t *testing.T) {
	exact := strings.NewReplacer(`/*"}, pool`, `/*", exact_spelling: true}, pool`, `/:org"}`, `/:org", exact_spelling: true}`,
		`+)/"}`, `+)/", exact_spelling: true}`).Replace(byOrg)
	for yaml, cases := range map[string]map[string]string{
		byOrg: {
			"/orgs/acme/repos":        "acme",
			"/orgs/%61cme/repos":      "acme",
			"/orgs/ACME/repos":        "acme",
			"/ORGS/acme/repos":        "acme",
			"/orgs;a/acme;b/repos":    "acme",
			"/orgs/acme;b/repos":      "acme",
			"/orgs/x/../acme/repos":   "acme",
			"/v1/teams/acme":          "acme",
			"/V1/teams/Acme/":         "acme",
			"/files/Acme/a":           "acme",
			"/FILES/acme/a":           "acme",
			"/orgs/a%40b/repos":       "a@b",
			"/orgs/%C3%84/repos":      "ä",
			"/orgs/%20/repos":         "%20",
			"/other/acme":             "",
			"/mirror/other":           "",
			"/mirror/orgs/acme/repos": "403",
		},
		exact: {"/orgs/Acme/repos": "Acme", "/orgs/%41cme/repos": "Acme", "/ORGS/acme/repos": ""},
	} {
		s := newGateway(t, yaml).Snapshot()
		for path, want := range cases {
			r, status := admitFrom(s, proxyAddress, path, "Accept: */*", auth.Entrance{})
			got, _ := r.Dimension(s.Rules.Index("org"))
			if status != 200 {
				got = fmt.Sprint(status)
			}
			if got != want {
				t.Errorf("%s: got %q, want %q", path, got, want)
			}
		}
	}
}

func TestChecksCountByAPathParameter(t *testing.T) {
	g := newGateway(t, strings.Replace(byOrg, "  - {name: rest, pool: app}\n", "", 1))
	for i, metadata := range []fields{{"endpoint": "/ORGS/acme/a"}, {"org": "Acme"}, {"endpoint": "/orgs/acme/a"}} {
		want := []string{"allowed ", "allowed ", "429"}[i]
		if got := checked(g, policy.CheckQuestion{Metadata: metadata}); got != want {
			t.Errorf("%v: got %q, want %q", metadata, got, want)
		}
	}
}
