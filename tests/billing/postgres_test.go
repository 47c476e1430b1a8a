package billing

import (
	"strings"
	"testing"

	"weir/tests/harness"
	"weir/tests/servers"
)

const postgresConfig = `
node: {name: "@node"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds]}
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {body: ok}}]
usage: {by: [tenant], postgres: "@dsn"}
control: {postgres: "@dsn"}
`

// A fleet's tables are in public when a schema appears before it in search_path. The fleet stays there, and a second one does not.
func TestPostgresSearchPath(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	start := func(name, seeds string) *harness.Weir {
		w := harness.Start(t, postgresConfig, map[string]string{"node": name, "seeds": seeds, "dsn": pg.DSN + "&keepalives_idle=30"})
		w.AsTenant(t, "acme", "/", 200)
		w.API("PUT", "/api/v1/policies/"+name, `{"limit": 100, "scope": "local"}`, 201)
		return w
	}
	first := start("first", "")
	first.Ctl(t, "usage --csv", 0, "acme,1,")
	first.Stop()
	pg.SQL("CREATE SCHEMA staging; ALTER ROLE weir SET search_path = staging, public")

	first = first.Again()
	joined := start("joined", `"`+first.Addr("cluster")+`"`)
	other := start("other", "")
	for _, store := range []string{"usage", "control"} {
		for _, w := range []*harness.Weir{first, joined} {
			w.Warns(store+".postgres: this gateway keeps using its tables in the schema public", true)
		}
	}
	harness.Eventually(t, harness.RenewedWithin, "the log has the warning", func() bool {
		return strings.Contains(first.Log.String(), "usage.postgres needs attention")
	})
	joined.Ctl(t, "usage --csv", 0, "acme,2,")
	other.Ctl(t, "usage --csv", 0, "acme,1,")
	joined.API("GET", "/api/v1/policies/first", "", 200)
	other.API("GET", "/api/v1/policies/first", "", 404)
	other.Warns("search_path", false)
}
