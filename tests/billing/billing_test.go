package billing

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

const billingConfig = `
node: {name: "@node"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: tenant, from: "header:x-tenant", trusted: false}]
routes:
  - {name: mine, match: {path: /usage}, usage: true}
  - {name: api, respond: {body: ok}}
policies: [{name: plan, dimensions: [tenant], limit: 5, window: 24h, scope: local}]
prices:
  - {name: calls, when: 'tenant == "acme"', currency: EUR, included: 2, tiers: [{up_to: 5, price: 0.335}, {price: 0.10}]}
`

// startBilling runs two gateways. Each admits five requests of acme, refuses one, and admits one of another tenant.
func startBilling(t *testing.T, usage string) (a, b *harness.Weir) {
	f := harness.StartFleetOf(t, nil, billingConfig+usage, harness.Bin, harness.Bin)
	for _, w := range f.Nodes {
		for range 5 {
			w.AsTenant(t, "acme", "/", 200)
		}
		w.AsTenant(t, "acme", "/", 429)
		w.AsTenant(t, "=1+1", "/", 200)
	}
	harness.Eventually(t, 20*time.Second, "the books are complete", func() bool {
		_, body := f.Nodes[0].Admin("GET", "/api/v1/usage", "")
		return strings.Contains(body, `"complete": true`)
	})
	return f.Nodes[0], f.Nodes[1]
}

func TestBillingFromOwnBooks(t *testing.T) {
	t.Parallel()
	a, b := startBilling(t, "usage: {by: [tenant]}")
	own := a.AsTenant(t, "acme", "/usage?tenant=%3D1%2B1", 200)
	if !strings.Contains(own, `"rows":[{"tenant":"acme","requests":10,"refused":2,"units":10,`) || !strings.Contains(own, `"remaining":0`) || strings.Contains(own, "1+1") {
		t.Error(own)
	}
	a.AsTenant(t, "", "/usage", 401)
	a.AsTenant(t, "acme", "/usage?by=payer", 400)

	month := time.Now().UTC().Format("2006-01")
	a.Ctl(t, "usage --month "+month+" --by tenant --csv", 0, "acme,10,2,10,0,", "'=1+1,2,0,2,")
	b.Ctl(t, "usage --by policy,route,hour --json", 0, `"policy": "plan"`, `"hour": "`+month)
	b.Ctl(t, "usage --by tennant", 1, "use tenant, route")
	b.Ctl(t, "invoice --month "+month+" --by hour", 0, "total 1.51 EUR", "trace", `unpriced: tenant="=1+1" route=api requests=2`)

	// After its restart, a's cluster has never heard of b.
	b.Kill()
	a.Ctl(t, "usage --csv", 0, "acme,5,1,5,", "node-1 (unreached)")
	a.Signal(syscall.SIGTERM)
	a.Wait(10 * time.Second)
	a = a.Again()
	a.Ctl(t, "invoice", 1, "total 1.01 EUR", "node-1 (unreached): the gateway is gone")
	a.Ctl(t, "invoice --allow-incomplete --format json", 0, `"complete": false`)
	a.Ctl(t, "invoice --month last", 0)
}

func TestBillingFromPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	a, b := startBilling(t, fmt.Sprintf("usage: {by: [tenant], hash: [tenant], hash_key: %q, timezone: Asia/Kolkata, postgres: %q}", harness.FleetKey, servers.DSN(pg.Addr)))
	b.Ctl(t, "usage --where tenant=acme --by route --csv", 0, "api,10,2,10,")
	_, table := a.Admin("GET", "/api/v1/usage?tenant=acme&format=csv", "")
	hash, _, _ := strings.Cut(strings.Split(table, "\n")[1], ",")
	a.Ctl(t, "usage --csv --where tenant="+hash, 0, hash+",10,2,10,")
	if own := a.AsTenant(t, hash, "/usage", 200); hash == "acme" || !strings.Contains(own, `"rows":[]`) {
		t.Errorf("the hash %s shows %s", hash, own)
	}

	// A gateway that has delivered everything is not missed.
	b.Signal(syscall.SIGTERM)
	b.Wait(10 * time.Second)
	a.Ctl(t, "invoice", 0, "total 1.51 EUR")
	pg.Kill()
	a.Ctl(t, "invoice", 1, "reading the usage store of node-0")
}
