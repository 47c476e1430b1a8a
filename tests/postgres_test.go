package tests

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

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
	start := func(name, seeds string) *weir {
		w := startWeir(t, postgresConfig, map[string]string{"node": name, "seeds": seeds, "dsn": pg.DSN + "&keepalives_idle=30"})
		w.asTenant(t, "acme", "/", 200)
		w.api("PUT", "/api/v1/policies/"+name, `{"limit": 100, "scope": "local"}`, 201)
		return w
	}
	first := start("first", "")
	first.ctl(t, "usage --csv", 0, "acme,1,")
	first.stop()
	pg.SQL("CREATE SCHEMA staging; ALTER ROLE weir SET search_path = staging, public")

	first = first.again()
	joined := start("joined", `"`+first.addr("cluster")+`"`)
	other := start("other", "")
	for _, store := range []string{"usage", "control"} {
		for _, w := range []*weir{first, joined} {
			w.warns(store+".postgres: this gateway keeps using its tables in the schema public", true)
		}
	}
	eventually(t, renewedWithin, "the log has the warning", func() bool {
		return strings.Contains(first.log.String(), "usage.postgres needs attention")
	})
	joined.ctl(t, "usage --csv", 0, "acme,2,")
	other.ctl(t, "usage --csv", 0, "acme,1,")
	joined.api("GET", "/api/v1/policies/first", "", 200)
	other.api("GET", "/api/v1/policies/first", "", 404)
	other.warns("search_path", false)
}

// warns waits until the output of weir status has, or lacks, a text.
func (w *weir) warns(text string, want bool) {
	w.t.Helper()
	eventually(w.t, renewedWithin, fmt.Sprintf("%q in weir status is %v", text, want), func() bool {
		out, _ := exec.Command(weirBin, "status", "--admin", w.addr("admin")).CombinedOutput() // its exit code depends on other problems
		return strings.Contains(string(out), text) == want
	})
}
