package billing

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

const meteredPlans = `
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: rate, dimensions: [customer], limit: 1000}]
plans:
  - {name: free}
  - {name: metered, limits: {rate: {limit: 2000}}, prices: [{name: calls, currency: EUR, price: 1}]}
  - {name: enterprise, fee: {amount: 9000, currency: EUR}}
`

// awayFromMidnight waits until the next two minutes lie within one day.
func awayFromMidnight() {
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < 2*time.Minute {
		time.Sleep(left + time.Second)
	}
}

// awaitTotal waits until this month's invoices are complete and have that total in EUR.
func awaitTotal(t *testing.T, w *harness.Weir, want string) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "complete invoices for "+want, func() bool {
		var s struct {
			Complete bool
			Totals   map[string]string
		}
		_, body := w.Admin("GET", "/api/v1/invoice", "")
		return json.Unmarshal([]byte(body), &s) == nil && s.Complete && s.Totals["EUR"] == want
	})
}

func TestBillFollowsTheChangesOfADay(t *testing.T) {
	t.Parallel()
	awayFromMidnight()
	var delivered harness.LockedBuffer
	hook := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) { io.Copy(&delivered, r.Body) })
	w := harness.Start(t, strings.Replace(harness.Base, `data_dir: ""`, "data_dir: data", 1)+meteredPlans+`
listeners: [{name: web, address: "@web"}]
events: {webhooks: [{name: billing, url: "http://@hook", types: [invoice.closed, customer.changed]}]}
`, map[string]string{"hook": hook.Addr})
	awaitEvent := func(text string) {
		harness.Eventually(t, 30*time.Second, "an event with "+text, func() bool { return strings.Contains(delivered.String(), text) })
	}
	key := storeAcme(t, w)
	w.Ctl(t, "customers set acme --plan enterprise", 0)
	harness.PassesWithKey(t, key, "/", 3, w)
	w.Ctl(t, "changes revert 3", 0)
	harness.PassesWithKey(t, key, "/", 50, w)

	w.Ctl(t, "customers move --plan free --to metered --from 1s", 0, "free to metered: 1")
	awaitTerms(t, "/", 2000, w)
	awaitEvent(`"plan":"metered","previous_plan":"free"`)
	harness.PassesWithKey(t, key, "/", 2, w)
	w.Ctl(t, "customers set acme --plan free --detail tax_number=DE1", 0)
	awaitTotal(t, w, "2.00")

	month := time.Now().UTC().Format("2006-01")
	w.Ctl(t, "invoice close --early --csv --month "+month, 0, "due,details.tax_number")
	awaitEvent(`"id":"invoice-` + month + `-000001"`)
	awaitEvent(`"details":{"tax_number":"DE1"}`)
}

func TestLongInvoiceThroughARollingUpgrade(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	awayFromMidnight()
	config := strings.NewReplacer(`data_dir: ""`, "data_dir: data", "routes: [{name: all, respond: {body: ok}}]", meteredPlans).Replace(harness.FleetConfig)
	f := harness.StartFleetOf(t, nil, config+"customers:\n"+fixtures.PlannedCustomer("acme", "plan: metered"), released, released)
	harness.PassesWithKey(t, "acme", "/", 10, f.Nodes...)
	for i, total := range []string{"20.00", "30.00"} {
		f.Nodes[i].Stop()
		f.Nodes[i] = f.Nodes[i].Again()
		harness.PassesWithKey(t, "acme", "/", 10, f.Nodes...)
		awaitTotal(t, f.Nodes[0], total)
		awaitTotal(t, f.Nodes[1], total)
	}
}
