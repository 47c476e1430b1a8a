package billing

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
	"weir/tests/harness"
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
func startSelling(t *testing.T, more string, requests int, vars map[string]string) *harness.Weir {
	t.Helper()
	for name, value := range map[string]string{"node": "one", "data": t.TempDir(), "key": harness.FleetKey} {
		if vars[name] == "" {
			vars[name] = value
		}
	}
	w := harness.Start(t, gapsConfig+more, vars)
	sell(w, t, requests)
	return w
}

func sell(w *harness.Weir, t *testing.T, requests int) {
	t.Helper()
	for range requests {
		w.AsTenant(t, "acme", "/", 200)
	}
}

// awaitInvoice waits for this month's total, followed by each gap as gateway:kind:requests. It returns the gaps' IDs.
func awaitInvoice(w *harness.Weir, t *testing.T, want string) (ids []string) {
	t.Helper()
	var got, body string
	defer func() {
		if got != want {
			t.Logf("the invoice is %q: %s", got, body)
		}
	}()
	harness.Eventually(t, 30*time.Second, "the invoice is "+want, func() bool {
		var s struct {
			Totals   map[string]string
			Complete bool
			Gaps     []struct {
				ID, Gateway, Kind string
				Requests          int
			}
		}
		_, body = w.Admin("GET", "/api/v1/invoice", "")
		harness.NoError(t, json.Unmarshal([]byte(body), &s))
		got = strings.TrimSuffix(s.Totals["EUR"], ".00")
		ids = nil
		for _, g := range s.Gaps {
			got += fmt.Sprintf(" %s:%s:%d", g.Gateway, g.Kind, g.Requests)
			ids = append(ids, g.ID)
		}
		if s.Complete && got != want {
			harness.WrongCount(t, "a complete invoice is wrong: %s", body)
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
	harness.NoError(t, os.CopyFS(dir, os.DirFS(stored)))
	w := startSelling(t, fileUsage, 0, map[string]string{"node": "a", "data": dir})
	w.Ctl(t, invoice, 0, "total 15.00 EUR")
	w.Stop()

	harness.NoError(t, os.Truncate(filepath.Join(dir, "usage.db"), 0))
	w = w.Again()
	w.Ctl(t, invoice, 1, "incomplete: a (", "weir usage import")
	backup, err := filepath.Abs(stored)
	harness.NoError(t, err)
	w.Ctl(t, "usage import "+backup, 0, "imported usage from a")
	w.Ctl(t, invoice, 0, "total 15.00 EUR")
}

func TestGapIsShownAndAccepted(t *testing.T) {
	t.Parallel()
	w := startSelling(t, fileUsage, 10, map[string]string{})
	awaitInvoice(w, t, "10")
	w.Stop()
	w = w.Again()
	sell(w, t, 90)
	w.Stop()
	harness.NoError(t, os.Remove(filepath.Join(w.Vars["data"], "usage.db")))
	harness.NoError(t, os.RemoveAll(filepath.Join(w.Vars["data"], "usage-journal")))
	w = w.Again()
	sell(w, t, 1)

	id := awaitInvoice(w, t, "1 one:lost:100")[0]
	harness.Eventually(t, 20*time.Second, "an alert", func() bool {
		_, body := w.Admin("GET", "/api/v1/alerts", "")
		return strings.Contains(body, "usage_gap")
	})
	if _, metrics := w.Admin("GET", "/metrics", ""); !strings.Contains(metrics, "weir_usage_gaps 1") {
		t.Error("weir_usage_gaps is not 1")
	}
	status, _ := exec.Command(harness.Bin, "status", "--admin", w.AdminURL("")).CombinedOutput()
	if !strings.Contains(string(status), "100 requests from") {
		t.Errorf("status: %s", status)
	}
	w.Ctl(t, "usage gaps", 0, id, "to fix: ", "weir usage accept "+id)
	w.Ctl(t, "usage gaps --month last", 0, "no open gaps")
	w.Ctl(t, "usage accept "+id, 2, "--note")
	w.Ctl(t, "usage accept typo --note why", 1, "there is no gap")
	w.Ctl(t, "usage accept "+id+" --note ticket-4711", 0, "accepted by")
	w.Stop()
	w = w.Again()
	w.Ctl(t, "invoice", 0, "total 1.00 EUR", "accepted: one (lost)")
	w.Ctl(t, "usage gaps --all", 0, "ticket-4711")
}

func TestGatewayThatCannotJoin(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ node, key string }{
		"another key":   {"two", strings.Repeat("A", 43) + "="},
		"the same name": {"one", harness.FleetKey},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
			seeds := fmt.Sprintf("%q, %q", addrs[0], addrs[1])
			one := startSelling(t, fileUsage+gapsCluster, 5, map[string]string{"cluster": addrs[0], "seeds": seeds})
			awaitInvoice(one, t, "5") // nothing listens at the other address
			two := startSelling(t, fileUsage+gapsCluster, 7, map[string]string{"cluster": addrs[1], "seeds": seeds, "node": c.node, "key": c.key})
			gap := "5 " + map[string]string{"two": addrs[1], "one": "one"}[c.node] + ":unjoined:0"
			awaitInvoice(one, t, gap)
			one.Ctl(t, "usage import "+two.Vars["data"], 1, "a gateway is running")
			two.Stop()
			awaitInvoice(one, t, gap)
			one.Ctl(t, "usage import "+two.Vars["data"], 0, "imported")
			one.Ctl(t, "usage import "+two.Vars["data"], 0, "already has all")
			awaitInvoice(one, t, "12")
		})
	}
}

func TestSettingsChangedForAWhile(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{"{enabled: false, by: [tenant]}": "2 one:off:0", "{by: []}": "2 one:payers:9"} {
		w := startSelling(t, fileUsage, 1, map[string]string{})
		w.Rewrite(t, "{by: [tenant]}", change)
		w.Ctl(t, "reload", 0)
		sell(w, t, 9)
		w.Rewrite(t, change, "{by: [tenant]}")
		w.Ctl(t, "reload", 0)
		sell(w, t, 1)
		awaitInvoice(w, t, want)
	}
}

func TestGatewaysThatShareOnlyPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	usage := postgresUsage(pg.Addr)
	one := startSelling(t, usage, 5, map[string]string{})
	awaitInvoice(one, t, "5")
	two := startSelling(t, usage, 7, map[string]string{"node": "two"})
	awaitInvoice(one, t, "12")

	// A gateway that has delivered everything is not missed.
	sell(two, t, 3)
	two.Stop()
	one.Ctl(t, "invoice", 0, "total 15.00 EUR")
}

func TestLongStopWhilePostgresIsDown(t *testing.T) {
	need.Long(t)
	t.Parallel()
	pg := servers.StartPostgres(t)
	usage := postgresUsage(pg.Addr)
	gone := startSelling(t, usage, 7, map[string]string{"node": "gone"})
	awaitInvoice(gone, t, "7")
	pg.Kill()
	sell(gone, t, 3)
	gone.Stop()
	pg.Start()
	w := startSelling(t, usage, 0, map[string]string{})
	awaitInvoice(w, t, "7 gone:unreached:0")
	w.Ctl(t, "usage import "+gone.Vars["data"], 0, "imported")
	awaitInvoice(w, t, "10")
}

func TestDatabaseSetBackBesideAnIdleGateway(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	w := startSelling(t, postgresUsage(pg.Addr), 10, map[string]string{})
	awaitInvoice(w, t, "10")
	dump := pg.File("dump.sql")
	pg.Tool("pg_dump", "--clean", "--file", dump, pg.DSN)
	sell(w, t, 90)
	awaitInvoice(w, t, "100")
	pg.Tool("psql", "--single-transaction", "--file", dump, pg.DSN)
	awaitInvoice(w, t, "100")
}

func TestLongStopOnAFullDisk(t *testing.T) {
	need.Long(t)
	t.Parallel()
	d := harness.NewDisk(t)
	w := startSelling(t, fileUsage, 10, map[string]string{"data": d.Dir})
	awaitInvoice(w, t, "10")
	filler := filepath.Join(d.Dir, "filler")
	_ = exec.Command("dd", "if=/dev/zero", "of="+filler, "bs=1k", "count=40000", "conv=fsync").Run() // it ends on the full disk
	client := harness.Dial(t, w.Addr("web"))
	for i := range 2000 {
		client.Ask(fmt.Sprintf("GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: customer-with-a-long-name-%d\r\n\r\n", i))
	}
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(20 * time.Second); code != 1 {
		t.Errorf("exit code %d", code)
	}
	harness.NoError(t, os.Remove(filler))

	var r struct {
		Rows, Gaps []struct{ Requests int }
	}
	_, body := w.Again().Admin("GET", "/api/v1/usage?by=total", "")
	harness.NoError(t, json.Unmarshal([]byte(body), &r))
	if len(r.Gaps) != 1 || r.Rows[0].Requests+r.Gaps[0].Requests != 2010 {
		harness.WrongCount(t, "the report and its gap should have 2010 requests: %s", body)
	}
}
