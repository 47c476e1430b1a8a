package billing

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

const closingConfig = `
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: search, respond: {body: ok}}]
prices: [{name: dear, routes: [search], currency: EUR, price: 2}, {name: rest, currency: EUR, price: 0.01}]
invoices: {seller: "Example Ltd"}
`

// middayZone returns a zone in which the month does not end within the next hours, and the names of this month and the next.
func middayZone(t *testing.T) (zone, month, next string) {
	zone = fmt.Sprintf("Etc/GMT%+d", time.Now().UTC().Hour()-12)
	location, err := time.LoadLocation(zone)
	harness.NoError(t, err)
	now := time.Now().In(location)
	return zone, now.Format("2006-01"), now.AddDate(0, 0, 32-now.Day()).Format("2006-01")
}

func TestClosedMonthOutlivesItsGateway(t *testing.T) {
	t.Parallel()
	zone, month, next := middayZone(t)
	config := closingConfig + `node: {name: "@node"}
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
usage: {by: [tenant], timezone: ` + zone + "}"
	f := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin)
	a, b := f.Nodes[0], f.Nodes[1]
	a.AsTenant(t, "acme", "/", 200)
	b.AsTenant(t, "acme", "/", 200)
	b.AsTenant(t, "<b>", "/", 200)
	a.Ctl(t, "invoice --where tenant=acme --html", 0, "This is a draft", "4.00 EUR")
	a.Ctl(t, "invoice close --month "+month, 1, "--early")
	a.Ctl(t, "invoice close --early --month "+month, 0, month+"-000002", "total 6.00 EUR")
	b.Ctl(t, "invoice close --early --csv --month "+month, 0, "4.00,EUR,"+month+"-000002")
	harness.Eventually(t, 5*time.Second, "the audit log has the change", func() bool { return strings.Contains(a.Log.String(), "close month") })

	a.AsTenant(t, "acme", "/", 200)
	b.Ctl(t, "invoice --json --month "+next, 0, `"late": "`+month+`"`, `"EUR": "2.00"`)
	a.Stop()
	b.Ctl(t, "invoice", 0, month+"-000001", "total 6.00 EUR", "final")
	b.Ctl(t, "invoice --html", 1, "--out")
	b.Ctl(t, "invoice --html --out pages", 0, month+"-000002_acme.html")
	if page := harness.ReadPage(t, filepath.Join(b.Dir, "pages", month+"-000001_%3Cb%3E.html")); !strings.Contains(page, "&lt;b&gt;") || strings.Contains(page, "acme") {
		t.Error(page)
	}
	if status, page := b.Admin("GET", "/api/v1/invoice?tenant=acme&format=html", ""); status != 200 || !strings.Contains(page, "Example Ltd") {
		t.Error(status, page)
	}
	b.APIShows("GET", "usage?format=html", "", 400)
}

func TestClosedMonthMovesToPostgresAndSurvivesARestore(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	zone, month, _ := middayZone(t)
	config := closingConfig + "node: {name: \"@node\", data_dir: data}\nusage: {by: [tenant], timezone: " + zone
	shared := config + fmt.Sprintf(", postgres: %q}", servers.DSN(pg.Addr))
	a := harness.Start(t, config+"}", map[string]string{"node": "a"})
	a.AsTenant(t, "acme", "/", 200)
	a.Ctl(t, "invoice close --early --month "+month, 0, month+"-000001")
	a.Stop()
	a.WriteConfig(shared)
	a = a.Again()
	a.Ctl(t, "invoice", 0, month+"-000001")

	b := harness.Start(t, shared, map[string]string{"node": "b"})
	b.Ctl(t, "invoice", 0, month+"-000001", "total 2.00 EUR")
	a.Stop()
	pg.SQL("DELETE FROM weir_usage_invoices")
	b.Ctl(t, "invoice close --month last --allow-incomplete", 0, "final")
	harness.NoError(t, os.RemoveAll(filepath.Join(b.Dir, "data", "invoices")))
	b.Ctl(t, "invoice", 0, month+"-000001", "total 2.00 EUR")
}

func TestInvoiceAfterRouteRename(t *testing.T) {
	t.Parallel()
	zone, _, _ := middayZone(t)
	config := closingConfig + "node: {name: a, data_dir: data}\nusage: {by: [tenant], timezone: " + zone + "}"
	w := harness.Start(t, config, nil)
	w.AsTenant(t, "acme", "/", 200)
	w.Stop()
	w.WriteConfig(strings.ReplaceAll(config, "search", "find"))
	w = w.Again()
	w.Ctl(t, "invoice", 1, "set former_routes to [search]", "from 2.00 EUR to 0.01 EUR")
	warned := func() bool {
		_, body := w.Admin("GET", "/api/v1/sinks", "")
		return strings.Contains(body, "former_routes to [search]")
	}
	harness.Eventually(t, 20*time.Second, "the status warns", warned)
	w.Rewrite(t, "routes: [find]", "routes: [find], former_routes: [search]")
	w.APIShows("POST", "config/reload", "", 200)
	w.Ctl(t, "invoice", 0, "total 2.00 EUR")
	harness.Eventually(t, 20*time.Second, "the warning ends", func() bool { return !warned() })
}
