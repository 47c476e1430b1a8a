package operations

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

// The cluster key is the one with which write.sh has sealed the certificate.
const releasedCreditConfig = `
node: {name: credit, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
cluster: {enabled: true, bind: "@cluster", key: c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q=}
pools: [{name: app, endpoints: [{address: "@app"}]}]
control: {postgres: "@dsn"}
usage: {by: [customer], postgres: "@dsn"}
`

// openReleasedCredit starts gateways on the files and the PostgreSQL dump of a gateway that sold credit in that month.
// The counts are in both places, so each case removes one of them.
func openReleasedCredit(t *testing.T, release, month string) {
	stored := filepath.Join("testdata", "released", release)
	config := releasedCreditConfig + harness.ReadPage(t, "testdata/released/credit.yaml")
	restore := func(t *testing.T, statements string) (vars map[string]string) {
		pg := servers.StartPostgres(t)
		dump := pg.File("credit.sql")
		harness.NoError(t, os.WriteFile(dump, []byte(harness.ReadPage(t, filepath.Join(stored, "credit.sql"))+statements), 0o644))
		pg.Tool("psql", "-Xq1", "-v", "ON_ERROR_STOP=1", "-f", dump, pg.DSN)
		return map[string]string{"data": t.TempDir(), "dsn": pg.DSN}
	}
	restoreWithDisk := func(t *testing.T) (vars map[string]string) {
		vars = restore(t, "DELETE FROM public.weir_counts; DELETE FROM public.weir_count_writers;")
		harness.NoError(t, os.CopyFS(vars["data"], os.DirFS(filepath.Join(stored, "credit"))))
		moveBucketsToNow(t, filepath.Join(vars["data"], "buckets.state"))
		return vars
	}

	t.Run("empty disk", func(t *testing.T) {
		t.Parallel()
		w := harness.Start(t, config, restore(t, ""))
		checkReleasedCredit(t, w, "weir_counts", month)
		w.Stop()
		checkReleasedCredit(t, w.Again(), "weir_counts", month)
	})
	t.Run("kept disk", func(t *testing.T) {
		t.Parallel()
		check := func(w *harness.Weir) {
			checkReleasedCredit(t, w, "quota.db", month)
			awaitList(w, "buckets.state", "customers/bob", "left", "policy limit remaining", "cluster 10 4, credit 100 100, local 10 6")
			// The trial pays for carol's request of 40 units, so her top-up is whole.
			awaitList(w, "late-costs.json", "customers/carol", "left", "policy limit remaining", "cluster 10 10, credit 60 20, local 10 10")
		}
		w := harness.Start(t, config, restoreWithDisk(t))
		check(w)
		w.Stop()
		check(w.Again())
	})
	t.Run("renamed quota", func(t *testing.T) {
		t.Parallel()
		renamed := strings.NewReplacer("{name: credit, routes", "{name: units, routes", "limits: {credit:", "limits: {units:").Replace(config)
		w := harness.Start(t, renamed, restoreWithDisk(t))
		// Only counted-policies.json has the old name.
		w.AwaitLog("policy units: counters are reset, because they are stored under the old name credit")
	})
}

// checkReleasedCredit checks what the dump holds, and the count that comes from countsFrom. It changes none of it.
func checkReleasedCredit(t *testing.T, w *harness.Weir, countsFrom, month string) {
	t.Helper()
	// acme spent 3 units of its trial, and then 5 of the 50 that it bought.
	awaitList(w, countsFrom+" and top-ups", "customers/acme", "left", "policy limit remaining", "cluster 10 10, credit 53 45, local 10 10")
	awaitList(w, "top-ups", "customers/acme", "top_ups", "id policy units state", "payment-1 credit 50 active, payment-2 credit 7 canceled")
	w.APIShows("POST", "customers/acme/top-ups", `{"policy": "credit", "units": 50, "id": "payment-1"}`, 200, `"repeated": true`)

	// acme pays 1.00 for each call on the trial plan, and 0.10 for each on the prepaid plan.
	awaitList(w, "usage", "usage?by=customer&month="+month, "rows", "customer requests units", "acme 8 8, bob 10 10")
	awaitList(w, "plans in usage", "invoice?month="+month, "invoices", "payer.customer total", "acme 3.50, bob 10.00")

	// The disk had no acme/, so the certificate can only come from the control store.
	harness.Eventually(t, 15*time.Second, "the gateway serves the shared certificate", func() bool {
		conn, err := tls.Dial("tcp", w.Addr("secure"), &tls.Config{ServerName: "api.weir.test", InsecureSkipVerify: true})
		if err != nil {
			return false
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String() == "4711"
	})
	if strings.Contains(w.Log.String(), "ordering a certificate") {
		t.Error("the gateway orders a certificate, although the control store has one")
	}
}

// awaitList waits until listAt returns want. source names the stored data, for the failure message.
func awaitList(w *harness.Weir, source, path, list, fields, want string) {
	w.T.Helper()
	deadline := time.Now().Add(harness.Patience(15 * time.Second))
	for got := w.ListAt(path, list, fields); got != want; got = w.ListAt(path, list, fields) {
		if time.Now().After(deadline) {
			w.T.Fatalf("%s: GET %s has %q, want %q", source, path, got, want)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
