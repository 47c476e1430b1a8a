package billing

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/pgbooks"
	"weir/tests/harness"
	"weir/tests/servers"
)

var (
	invoiceReport = flag.String("invoice-report", "", "measure large invoices, and write the report to this file")
	invoicePayers = flag.Int("invoice-payers", 100_000, "payers in that measurement")
	invoiceDays   = flag.Int("invoice-days", 1, "days with traffic in that measurement, at most 28")
)

const invoiceReportHead = `# Invoices: time and memory

Written by ~make bench-invoices~ on %d cores, load average %s at the start.

Each of %d billing accounts uses all 40 routes on %d of the month's days. Each additional day of traffic adds more data to read.
One account in ten has custom pricing: half through a separate price, and half through an override.
Time covers the whole command, with ~--csv~. CPU and resident memory growth are measured on the gateway that handles the request, and exclude PostgreSQL.
Memory includes the pages read from ~usage.db~. ~BENCHFLAGS="-invoice-payers=N -invoice-days=N"~ measures a different size.

| Usage store | Step | Time, s | CPU, s | Memory, MB |
|---|---|--:|--:|--:|
`

func TestInvoiceSize(t *testing.T) {
	if *invoiceReport == "" {
		need.Target(t, "bench-invoices")
	}
	payers := *invoicePayers
	load, _ := os.ReadFile("/proc/loadavg")
	report := fmt.Sprintf(invoiceReportHead, runtime.NumCPU(), strings.Fields(string(load))[0], payers, *invoiceDays)
	config := manyPrices(payers)
	measure := func(w *harness.Weir, store, step string) (seconds float64) {
		began := time.Now()
		report += measureInvoices(w, t, store, step, payers)
		return time.Since(began).Seconds()
	}

	dir := t.TempDir()
	file, err := filebooks.Open(dir, books.Options{})
	harness.NoError(t, err)
	fillLastMonth(t, file, payers)
	clustered := config + `usage: {by: [tenant]}
cluster: {enabled: true, name: test, bind: "@cluster", join: ["@seed"], key: "` + harness.FleetKey + `"}`
	seed := harness.FreeAddr(t)
	a := harness.Start(t, clustered, map[string]string{"node": "a", "data": dir, "cluster": seed, "seed": seed})
	b := harness.Start(t, clustered, map[string]string{"node": "b", "data": t.TempDir(), "seed": seed})
	f := &harness.Fleet{T: t, Nodes: []*harness.Weir{a, b}}
	harness.Eventually(t, time.Minute, "the gateways know each other", func() bool { return f.View(0).Complete(2) && f.View(1).Complete(2) })
	report += measureInvoices(b, t, "another gateway's file", "draft", payers)
	fileDraft := measure(a, "the file", "draft")
	report += measureCancelled(a, t, "the file")
	fileClose := measure(a, "the file", "close")
	report += measureInvoices(a, t, "the file", "closed month", payers)
	a.Stop()
	b.Stop()

	pg := servers.StartPostgres(t)
	database, err := pgbooks.Open(pg.DSN, books.Options{})
	harness.NoError(t, err)
	fillLastMonth(t, database, payers)
	pg.SQL("ANALYZE")
	c := harness.Start(t, config+fmt.Sprintf("usage: {by: [tenant], postgres: %q}", pg.DSN), map[string]string{"node": "c", "data": t.TempDir()})
	databaseDraft := measure(c, "PostgreSQL", "draft")
	report += measureCancelled(c, t, "PostgreSQL")
	databaseClose := measure(c, "PostgreSQL", "close")
	report += fmt.Sprintf("\nPostgreSQL takes %.1f times as long as the file store for a draft, and %.1f times as long to close the month. The target is under 3.\n",
		databaseDraft/fileDraft, databaseClose/fileClose)
	harness.NoError(t, os.WriteFile(*invoiceReport, []byte(strings.ReplaceAll(report, "~", "`")), 0o644))
}

// manyPrices returns a configuration in which a tenth of the payers pay 2 EUR for a request, and the others 1 EUR.
func manyPrices(payers int) string {
	var b strings.Builder
	b.WriteString(`node: {name: "@node", data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes:
`)
	for r := range 40 {
		fmt.Fprintf(&b, "  - {name: route-%d, match: {path: /%[1]d}, respond: {body: ok}}\n", r)
	}
	b.WriteString("prices:\n")
	for i := range payers / 20 {
		fmt.Fprintf(&b, "  - {name: own-%d, when: tenant == \"tenant-%[1]d\", currency: EUR, price: 2}\n", i)
	}
	b.WriteString("  - name: calls\n    currency: EUR\n    price: 1\n    overrides:\n")
	for i := range payers / 20 {
		fmt.Fprintf(&b, "      - {when: tenant == \"tenant-%d\", price: 2}\n", payers/20+i)
	}
	return b.String()
}

// fillLastMonth counts one request of each payer on each route and day, and closes the store.
func fillLastMonth(t *testing.T, store usage.Books, payers int) {
	now := time.Now().UTC()
	for day := range *invoiceDays {
		fillDay(t, store, payers, time.Date(now.Year(), now.Month()-1, 1+day, 12, 0, 0, 0, time.UTC))
	}
	harness.NoError(t, store.Close())
}

func fillDay(t *testing.T, store usage.Books, payers int, noon time.Time) {
	record := usage.Record{Journal: fmt.Sprint("bench-", noon.Day()), Minute: noon}
	for p := range payers {
		for r := range 40 {
			record.Rows = append(record.Rows, usage.Row{
				Key:    usage.Key{Payer: usage.Payer(fmt.Sprint("tenant=tenant-", p)), Route: fmt.Sprint("route-", r)},
				Counts: usage.Counts{Requests: 1, Units: 1, BytesIn: 500, BytesOut: 4000, Time: 20 * time.Millisecond},
			})
		}
		batch := 200_000
		if _, isFile := store.(*filebooks.Books); isFile { // it rewrites the day for each large record
			batch = 2_000_000
		}
		if len(record.Rows) >= batch || p == payers-1 {
			record.Number++
			harness.NoError(t, store.Take(t.Context(), []usage.Record{record}))
			record.Rows = record.Rows[:0]
		}
	}
}

func measureInvoices(w *harness.Weir, t *testing.T, store, step string, payers int) string {
	args := []string{"invoice"}
	if step == "close" {
		args = append(args, "close")
	}
	args = append(args, "--month", "last", "--csv", "--allow-incomplete", "--admin", w.Addr("admin"))
	var out []byte
	var err error
	began := time.Now()
	cpu := w.CPU()
	peak := w.Peak(func() { out, err = exec.CommandContext(t.Context(), harness.Bin, args...).Output() })
	harness.NoError(t, err)
	count := func(daily int) int { return bytes.Count(out, fmt.Appendf(nil, ",%d.00,EUR", *invoiceDays*daily)) }
	if own, plain := count(80), count(40); own != payers/10 || own+plain != payers {
		harness.WrongCount(t, "%s, %s: %d invoices at their own price, %d at the general one", store, step, own, plain)
	}
	return fmt.Sprintf("| %s | %s | %.1f | %.1f | %d |\n", store, step, time.Since(began).Seconds(), (w.CPU() - cpu).Seconds(), peak/1e6)
}

// measureCancelled leaves after a second, and measures what the gateway does in the five seconds after that.
func measureCancelled(w *harness.Weir, t *testing.T, store string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, w.AdminURL("/api/v1/invoice?month=last"), nil)
	harness.NoError(t, err)
	if response, err := http.DefaultClient.Do(r); err == nil {
		harness.NoError(t, response.Body.Close())
	}
	cpu := w.CPU()
	time.Sleep(5 * time.Second)
	return fmt.Sprintf("| %s | the 5 s after a request is canceled | | %.1f | |\n", store, (w.CPU() - cpu).Seconds())
}
