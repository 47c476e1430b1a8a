package tests

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/servers"
)

const gapsConfig = `
node: {name: "@node", data_dir: "@data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {body: ok}}]
prices: [{name: calls, currency: EUR, price: 1}]
alerts: {after: 0s}
`

const (
	fileUsage   = "usage: {by: [tenant]}\n"
	gapsCluster = `cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "@key"}` + "\n"
)

func postgresUsage(addr string) string {
	return fmt.Sprintf("usage: {by: [tenant], postgres: %q}\n", servers.DSN(addr))
}

// startSelling runs a gateway with gapsConfig and more, and has acme send it some requests.
func startSelling(t *testing.T, more string, requests int, vars map[string]string) *weir {
	t.Helper()
	for name, value := range map[string]string{"node": "one", "data": t.TempDir(), "key": fleetKey} {
		if vars[name] == "" {
			vars[name] = value
		}
	}
	w := startWeir(t, gapsConfig+more, vars)
	w.sell(t, requests)
	return w
}

func (w *weir) sell(t *testing.T, requests int) {
	t.Helper()
	for range requests {
		w.asTenant(t, "acme", "/", 200)
	}
}

// awaitInvoice waits for this month's total, followed by each gap as gateway:kind:requests. It returns the gaps' IDs.
func (w *weir) awaitInvoice(t *testing.T, want string) (ids []string) {
	t.Helper()
	var got, body string
	defer func() {
		if got != want {
			t.Logf("the invoice is %q: %s", got, body)
		}
	}()
	eventually(t, 30*time.Second, "the invoice is "+want, func() bool {
		var s struct {
			Totals   map[string]string
			Complete bool
			Gaps     []struct {
				ID, Gateway, Kind string
				Requests          int
			}
		}
		_, body = w.admin("GET", "/api/v1/invoice", "")
		noError(t, json.Unmarshal([]byte(body), &s))
		got = strings.TrimSuffix(s.Totals["EUR"], ".00")
		ids = nil
		for _, g := range s.Gaps {
			got += fmt.Sprintf(" %s:%s:%d", g.Gateway, g.Kind, g.Requests)
			ids = append(ids, g.ID)
		}
		if s.Complete && got != want {
			wrongCount(t, "a complete invoice is wrong: %s", body)
			t.FailNow()
		}
		return got == want
	})
	return ids
}

func TestUsageOfTheLastRelease(t *testing.T) {
	t.Parallel()
	// Gateway a of c28d375 has served 10 requests and stopped. It was killed with 5 more in its journal.
	const stored = "testdata/usage-c28d375"
	const invoice = "invoice --month 2026-12"
	dir := t.TempDir()
	noError(t, os.CopyFS(dir, os.DirFS(stored)))
	w := startSelling(t, fileUsage, 0, map[string]string{"node": "a", "data": dir})
	w.ctl(t, invoice, 0, "total 15.00 EUR")
	w.stop()

	noError(t, os.Truncate(filepath.Join(dir, "usage.db"), 0))
	w = w.again()
	w.ctl(t, invoice, 1, "incomplete: a (", "weir usage import")
	backup, err := filepath.Abs(stored)
	noError(t, err)
	w.ctl(t, "usage import "+backup, 0, "imported usage from a")
	w.ctl(t, invoice, 0, "total 15.00 EUR")
}

func TestGapIsShownAndAccepted(t *testing.T) {
	t.Parallel()
	w := startSelling(t, fileUsage, 10, map[string]string{})
	w.awaitInvoice(t, "10")
	w.stop()
	w = w.again()
	w.sell(t, 90)
	w.stop()
	noError(t, os.Remove(filepath.Join(w.vars["data"], "usage.db")))
	noError(t, os.RemoveAll(filepath.Join(w.vars["data"], "usage-journal")))
	w = w.again()
	w.sell(t, 1)

	id := w.awaitInvoice(t, "1 one:lost:100")[0]
	eventually(t, 20*time.Second, "an alert", func() bool {
		_, body := w.admin("GET", "/api/v1/alerts", "")
		return strings.Contains(body, "usage_gap")
	})
	if _, metrics := w.admin("GET", "/metrics", ""); !strings.Contains(metrics, "weir_usage_gaps 1") {
		t.Error("weir_usage_gaps is not 1")
	}
	status, _ := exec.Command(weirBin, "status", "--admin", w.adminURL("")).CombinedOutput()
	if !strings.Contains(string(status), "100 requests from") {
		t.Errorf("status: %s", status)
	}
	w.ctl(t, "usage gaps", 0, id, "to fix: ", "weir usage accept "+id)
	w.ctl(t, "usage gaps --month last", 0, "no open gaps")
	w.ctl(t, "usage accept "+id, 2, "--note")
	w.ctl(t, "usage accept typo --note why", 1, "there is no gap")
	w.ctl(t, "usage accept "+id+" --note ticket-4711", 0, "accepted by")
	w.stop()
	w = w.again()
	w.ctl(t, "invoice", 0, "total 1.00 EUR", "accepted: one (lost)")
	w.ctl(t, "usage gaps --all", 0, "ticket-4711")
}

func TestGatewayThatCannotJoin(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ node, key string }{
		"another key":   {"two", strings.Repeat("A", 43) + "="},
		"the same name": {"one", fleetKey},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addrs := []string{freeAddr(t), freeAddr(t)}
			seeds := fmt.Sprintf("%q, %q", addrs[0], addrs[1])
			one := startSelling(t, fileUsage+gapsCluster, 5, map[string]string{"cluster": addrs[0], "seeds": seeds})
			one.awaitInvoice(t, "5") // nothing listens at the other address
			two := startSelling(t, fileUsage+gapsCluster, 7, map[string]string{"cluster": addrs[1], "seeds": seeds, "node": c.node, "key": c.key})
			gap := "5 " + map[string]string{"two": addrs[1], "one": "one"}[c.node] + ":unjoined:0"
			one.awaitInvoice(t, gap)
			one.ctl(t, "usage import "+two.vars["data"], 1, "a gateway is running")
			two.stop()
			one.awaitInvoice(t, gap)
			one.ctl(t, "usage import "+two.vars["data"], 0, "imported")
			one.ctl(t, "usage import "+two.vars["data"], 0, "already has all")
			one.awaitInvoice(t, "12")
		})
	}
}

func TestSettingsChangedForAWhile(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{"{enabled: false, by: [tenant]}": "2 one:off:0", "{by: []}": "2 one:payers:9"} {
		w := startSelling(t, fileUsage, 1, map[string]string{})
		w.rewrite(t, "{by: [tenant]}", change)
		w.ctl(t, "reload", 0)
		w.sell(t, 9)
		w.rewrite(t, change, "{by: [tenant]}")
		w.ctl(t, "reload", 0)
		w.sell(t, 1)
		w.awaitInvoice(t, want)
	}
}

func TestGatewaysThatShareOnlyPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	usage := postgresUsage(pg.Addr)
	one := startSelling(t, usage, 5, map[string]string{})
	one.awaitInvoice(t, "5")
	two := startSelling(t, usage, 7, map[string]string{"node": "two"})
	one.awaitInvoice(t, "12")

	// A gateway that has delivered everything is not missed.
	two.sell(t, 3)
	two.stop()
	one.ctl(t, "invoice", 0, "total 15.00 EUR")
}

func TestLongStopWhilePostgresIsDown(t *testing.T) {
	need.Long(t)
	t.Parallel()
	pg := servers.StartPostgres(t)
	usage := postgresUsage(pg.Addr)
	gone := startSelling(t, usage, 7, map[string]string{"node": "gone"})
	gone.awaitInvoice(t, "7")
	pg.Kill()
	gone.sell(t, 3)
	gone.stop()
	pg.Start()
	w := startSelling(t, usage, 0, map[string]string{})
	w.awaitInvoice(t, "7 gone:unreached:0")
	w.ctl(t, "usage import "+gone.vars["data"], 0, "imported")
	w.awaitInvoice(t, "10")
}

func TestDatabaseSetBackBesideAnIdleGateway(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	w := startSelling(t, postgresUsage(pg.Addr), 10, map[string]string{})
	w.awaitInvoice(t, "10")
	dump := pg.File("dump.sql")
	pg.Tool("pg_dump", "--clean", "--file", dump, pg.DSN)
	w.sell(t, 90)
	w.awaitInvoice(t, "100")
	pg.Tool("psql", "--single-transaction", "--file", dump, pg.DSN)
	w.awaitInvoice(t, "100")
}

func TestLongStopOnAFullDisk(t *testing.T) {
	need.Long(t)
	t.Parallel()
	d := newDisk(t)
	w := startSelling(t, fileUsage, 10, map[string]string{"data": d.dir})
	w.awaitInvoice(t, "10")
	filler := filepath.Join(d.dir, "filler")
	_ = exec.Command("dd", "if=/dev/zero", "of="+filler, "bs=1k", "count=40000", "conv=fsync").Run() // it ends on the full disk
	client := dial(t, w.addr("web"))
	for i := range 2000 {
		client.ask(fmt.Sprintf("GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: customer-with-a-long-name-%d\r\n\r\n", i))
	}
	w.signal(syscall.SIGTERM)
	if code := w.wait(20 * time.Second); code != 1 {
		t.Errorf("exit code %d", code)
	}
	noError(t, os.Remove(filler))

	var r struct {
		Rows, Gaps []struct{ Requests int }
	}
	_, body := w.again().admin("GET", "/api/v1/usage?by=total", "")
	noError(t, json.Unmarshal([]byte(body), &r))
	if len(r.Gaps) != 1 || r.Rows[0].Requests+r.Gaps[0].Requests != 2010 {
		wrongCount(t, "the report and its gap should have 2010 requests: %s", body)
	}
}
