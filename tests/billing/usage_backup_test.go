package billing

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

const backupConfig = `
node: {name: gw, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {body: ok}}]
usage: {by: [tenant], postgres: "@dsn"}
prices: [{name: calls, currency: EUR, price: 1}]
`

// operator follows the procedures of docs/usage-stores.md.
type operator struct {
	t      *testing.T
	w      *harness.Weir
	dsn    string
	served int
}

func newOperator(t *testing.T, dsn string) *operator {
	return &operator{t: t, w: harness.Start(t, backupConfig, map[string]string{"dsn": dsn}), dsn: dsn}
}

// follow runs the commands under a heading, as printed. The test stands in for systemd.
func (o *operator) follow(heading string) {
	o.t.Helper()
	_, section, _ := strings.Cut(harness.ReadPage(o.t, "../docs/usage-stores.md"), "### "+heading+"\n")
	_, block, _ := strings.Cut(section, "```sh\n")
	block, _, found := strings.Cut(block, "\n```")
	if !found {
		o.t.Fatalf("the manual has no commands under %q", heading)
	}
	for line := range strings.SplitSeq(block, "\n") {
		switch command, isWeir := strings.CutPrefix(line, "weir "); {
		case line == "systemctl stop weir":
			o.w.Stop()
		case line == "systemctl start weir":
			o.w = o.w.Again()
		case isWeir && !strings.Contains(line, "|"):
			o.w.Ctl(o.t, command, 0)
		default:
			o.shell(line)
		}
	}
}

func (o *operator) shell(line string) {
	o.t.Helper()
	harness.Terminal{T: o.t, Dir: o.w.Dir}.Run(fmt.Sprintf("set -o pipefail; DATABASE='%s' DATA_DIR=data; %s", o.dsn, line), 0)
}

func (o *operator) serve(requests int) {
	for range requests {
		o.w.AsTenant(o.t, "acme", "/", 200)
	}
	o.served += requests
}

// hasAll waits for a complete report with every request, once.
func (o *operator) hasAll() {
	o.t.Helper()
	harness.Eventually(o.t, 40*time.Second, fmt.Sprint("a complete report of ", o.served), func() bool {
		_, body := o.w.Admin("GET", "/api/v1/usage", "")
		return strings.Contains(body, fmt.Sprintf(`"requests": %d,`, o.served)) && strings.Contains(body, `"complete": true`)
	})
}

// backUp leaves a backup that lacks later requests.
func (o *operator) backUp(heading string) {
	o.t.Helper()
	o.serve(10)
	o.hasAll()
	o.follow(heading)
	o.serve(5)
	o.hasAll()
}

func TestBackupOfTheUsageFile(t *testing.T) {
	t.Parallel()
	o := newOperator(t, "")
	o.backUp("Back up the file")
	o.follow("Restore the file")
	o.hasAll()
}

func TestBackupOfUsageInPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	pg.SQL("CREATE DATABASE books")
	o := newOperator(t, "postgres://weir@"+pg.Addr+"/books?sslmode=disable")
	o.follow("Migrations")
	o.backUp("Back up PostgreSQL")
	o.follow("Restore PostgreSQL")
	o.hasAll()

	// The database is lost, and the gateway restarts before the restore.
	pg.SQL("DROP DATABASE books WITH (FORCE)")
	pg.SQL("CREATE DATABASE books")
	o.serve(3)
	o.w.Stop()
	o.w = o.w.Again()
	o.w.Warns("waiting for a restore", true)
	o.shell(`pg_restore --file=usage.sql usage.dump && psql -v ON_ERROR_STOP=1 -f usage.sql "$DATABASE"`)
	o.hasAll()
	o.w.Warns("waiting for a restore", false)
}
