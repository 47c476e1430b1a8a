package billing

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/pgbooks"
	"weir/tests/harness"
	"weir/tests/servers"
)

const payersConfig = `
node: {name: "@node", data_dir: "@data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds]}
dimensions: [{name: tenant, from: "header:x-tenant", trusted: false}]
routes:
  - {name: mine, match: {path: /usage}, usage: true}
  - {name: api, respond: {body: ok}}
usage: {by: [tenant], payers: 10, postgres: "@dsn"}
prices: [{name: calls, currency: EUR, price: 1, overrides: [{when: 'tenant == "named"', price: 2}]}]
`

// TestKnownPayers gives last month 1,000 payers, and then asks a new gateway with an empty disk.
func TestKnownPayers(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"file", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			data := t.TempDir()
			vars := map[string]string{"node": "old", "data": data, "cluster": harness.FreeAddr(t), "seeds": "", "dsn": ""}
			if store == "postgres" {
				vars["dsn"] = servers.StartPostgres(t).DSN
			}
			month := seedLastMonth(t, data, vars["dsn"])
			harness.Start(t, payersConfig, vars)
			w := harness.Start(t, payersConfig, map[string]string{
				"node": "new", "data": filepath.Join(t.TempDir(), "data"), "seeds": `"` + vars["cluster"] + `"`, "dsn": vars["dsn"],
			})
			w.API("PUT", "/api/v1/policies/vip?local=true", `{"limit": 100, "scope": "local", "when": "tenant == 'stored'"}`, 201)
			for i := range 30 {
				w.AsTenant(t, fmt.Sprint("made-up", i), "/", 200)
			}
			for _, tenant := range []string{"named", "stored", "t7"} {
				harness.Eventually(t, 20*time.Second, tenant+" has a place", func() bool {
					w.AsTenant(t, tenant, "/", 200)
					_, body := w.Admin("GET", "/api/v1/usage?format=csv", "")
					return strings.Contains(body, "\n"+tenant+",")
				})
			}
			w.Ctl(t, "usage --csv", 0, usage.Overflow)

			var callers sync.WaitGroup
			for i := range 100 {
				callers.Go(func() {
					_, body, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/usage?month="+month), "", fmt.Sprint("x-tenant: t", i))
					if want := fmt.Sprintf(`"rows":[{"tenant":"t%d","requests":%d,`, i, i+1); !strings.Contains(body, want) || strings.Count(body, "requests") != 1 {
						t.Errorf("t%d: %s, %v", i, body, err)
					}
				})
			}
			callers.Wait()
		})
	}
}

// seedLastMonth gives each tenant tN a usage of N+1 requests, and returns the month.
func seedLastMonth(t *testing.T, dir, dsn string) string {
	var store usage.Books
	var err error
	if dsn == "" {
		store, err = filebooks.Open(dir, books.Options{})
	} else {
		store, err = pgbooks.Open(dsn, books.Options{})
	}
	harness.NoError(t, err)
	defer store.Close()
	now := time.Now().UTC()
	r := usage.Record{Gateway: "old", Journal: "seed", Number: 1, Minute: time.Date(now.Year(), now.Month()-1, 15, 0, 0, 0, 0, time.UTC)}
	for i := range 1000 {
		key := usage.Key{Payer: usage.Payer(fmt.Sprint("tenant=t", i)), Route: "api"}
		r.Rows = append(r.Rows, usage.Row{Key: key, Counts: usage.Counts{Requests: int64(i + 1)}})
	}
	harness.NoError(t, store.Take(t.Context(), []usage.Record{r}))
	return r.Minute.Format("2006-01")
}
