package tests

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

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
func startBilling(t *testing.T, usage string) (a, b *weir) {
	f := startFleetOf(t, nil, billingConfig+usage, weirBin, weirBin)
	for _, w := range f.nodes {
		for range 5 {
			w.asTenant(t, "acme", "/", 200)
		}
		w.asTenant(t, "acme", "/", 429)
		w.asTenant(t, "=1+1", "/", 200)
	}
	eventually(t, 20*time.Second, "the books are complete", func() bool {
		_, body := f.nodes[0].admin("GET", "/api/v1/usage", "")
		return strings.Contains(body, `"complete": true`)
	})
	return f.nodes[0], f.nodes[1]
}

func (w *weir) asTenant(t *testing.T, tenant, path string, status int) string {
	t.Helper()
	c := dial(t, w.addr("web"))
	r := c.ask("GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\nX-Tenant: " + tenant + "\r\n\r\n")
	_, _ = c.br.WriteTo(io.Discard) // The gateway records the usage after the response, and then closes the connection.
	if r.status != status {
		t.Fatalf("%s as %q: %d %s", path, tenant, r.status, r.body)
	}
	return string(r.body)
}

func TestBillingFromOwnBooks(t *testing.T) {
	t.Parallel()
	a, b := startBilling(t, "usage: {by: [tenant]}")
	own := a.asTenant(t, "acme", "/usage?tenant=%3D1%2B1", 200)
	if !strings.Contains(own, `"rows":[{"tenant":"acme","requests":10,"refused":2,"units":10,`) || !strings.Contains(own, `"remaining":0`) || strings.Contains(own, "1+1") {
		t.Error(own)
	}
	a.asTenant(t, "", "/usage", 401)
	a.asTenant(t, "acme", "/usage?by=payer", 400)

	month := time.Now().UTC().Format("2006-01")
	a.ctl(t, "usage --month "+month+" --by tenant --csv", 0, "acme,10,2,10,0,", "'=1+1,2,0,2,")
	b.ctl(t, "usage --by policy,route,hour --json", 0, `"policy": "plan"`, `"hour": "`+month)
	b.ctl(t, "usage --by tennant", 1, "use tenant, route")
	b.ctl(t, "invoice --month "+month+" --by hour", 0, "total 1.51 EUR", "trace", `unpriced: tenant="=1+1" route=api requests=2`)

	// After its restart, a's cluster has never heard of b.
	b.kill()
	a.ctl(t, "usage --csv", 0, "acme,5,1,5,", "node-1 (unreached)")
	a.signal(syscall.SIGTERM)
	a.wait(10 * time.Second)
	a = a.again()
	a.ctl(t, "invoice", 1, "total 1.01 EUR", "node-1 (unreached): the gateway is gone")
	a.ctl(t, "invoice --allow-incomplete --format json", 0, `"complete": false`)
	a.ctl(t, "invoice --month last", 0)
}

func TestBillingFromPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	a, b := startBilling(t, fmt.Sprintf("usage: {by: [tenant], hash: [tenant], hash_key: %q, timezone: Asia/Kolkata, postgres: %q}", fleetKey, servers.DSN(pg.Addr)))
	b.ctl(t, "usage --where tenant=acme --by route --csv", 0, "api,10,2,10,")
	_, table := a.admin("GET", "/api/v1/usage?tenant=acme&format=csv", "")
	hash, _, _ := strings.Cut(strings.Split(table, "\n")[1], ",")
	a.ctl(t, "usage --csv --where tenant="+hash, 0, hash+",10,2,10,")
	if own := a.asTenant(t, hash, "/usage", 200); hash == "acme" || !strings.Contains(own, `"rows":[]`) {
		t.Errorf("the hash %s shows %s", hash, own)
	}

	// A gateway that has delivered everything is not missed.
	b.signal(syscall.SIGTERM)
	b.wait(10 * time.Second)
	a.ctl(t, "invoice", 0, "total 1.51 EUR")
	pg.Kill()
	a.ctl(t, "invoice", 1, "reading the usage store of node-0")
}
