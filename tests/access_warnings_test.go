package tests

import (
	"net/http"
	"strings"
	"testing"
)

// The status shows each open door of the file, and the advised settings close them.
func TestAccessWarningsAndTheirSettings(t *testing.T) {
	t.Parallel()
	const otherSecret = "another-secret-of-at-least-32-characters"
	addresses := map[string]string{
		"up":      serve(t, showRequest).addr,
		"service": serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-User", "acme") }).addr,
	}
	start := func(issuer, dimension, orders, staff string) *weir {
		return startWeir(t, authBase+`
trusted_proxies: [192.0.2.0/24]
jwt: {secret: "`+tokenSecret+`", issuer: ours}
auth: {issuers: [{name: partner, issuer: theirs, audience: api, secret: `+otherSecret+issuer+`}]}
dimensions: [{name: tenant, from: "header:x-tenant", default: nobody`+dimension+`}]
usage: {by: [tenant]}
routes:
  - name: orders
    match: {path: /orders}
    pool: up
    auth: {require: [key, forward], forward: {url: "http://@service/", customer: X-User}, scopes: [write]`+orders+`}
  - {name: staff, match: {path: /staff}, pool: up, auth: {require: [jwt], jwt: {claims: [{name: role}]`+staff+`}}}
  - {name: api, match: {path: /api}, pool: up, auth: {require: [jwt]}}
  - {name: open, pool: up, request: {set: [{name: X-Payer, value: "${tenant}"}]}}
`, addresses)
	}
	bearer := func(secret, issuer string) string {
		claims := map[string]any{"iss": issuer, "aud": "api", "sub": "acme", "role": "ops"}
		return "Authorization: Bearer " + signerHS(secret).token(t, claims)
	}
	ours, theirs := bearer(tokenSecret, "ours"), bearer(otherSecret, "theirs")

	w := start(", shares_customers: true", "", ", without_scopes: allow", "")
	w.ctl(t, "status --fail-on notice", 1, "can grant the claims required by the route staff", "choose which account is billed")
	w.send(t, "GET", "/orders").has("status 200")
	w.send(t, "GET", "/staff", theirs).has("status 200")
	w.send(t, "GET", "/api", theirs).has("Weir-Customer: acme")
	w.send(t, "GET", "/", "X-Tenant: acme").has("X-Payer: acme")

	w = start(`, prefix: "partner/"`, ", trusted: true", ", without_scopes: deny", ", issuers: [jwt]")
	w.ctl(t, "status --fail-on notice", 0, "All is well")
	w.send(t, "GET", "/orders").has("status 403", "scope write")
	w.send(t, "GET", "/orders", "X-Api-Key: "+acmeKey).has("status 200")
	w.send(t, "GET", "/staff", theirs).has("status 401")
	w.send(t, "GET", "/staff", ours).has("status 200")
	w.send(t, "GET", "/api", theirs).has("Weir-Customer: partner/acme")
	w.send(t, "GET", "/", "X-Tenant: acme").has("X-Payer: nobody")
}

func TestDrainOfARenamedPoolIsReported(t *testing.T) {
	t.Parallel()
	const file = `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: orders, endpoints: [{address: "127.0.0.1:1"}, {address: "127.0.0.1:2"}]}]
routes: [{name: api, pool: orders}]
`
	const want = "the drain of 127.0.0.1:2 in the pool orders has no effect"
	w := startWeir(t, file, map[string]string{"data": t.TempDir()})
	w.apiShows("POST", "pools/orders/endpoints/127.0.0.1:2/drain", "", 200)
	w.writeConfig(strings.ReplaceAll(file, "orders", "shop"))
	w.apiShows("POST", "config/reload", "", 200, want)
	w.apiShows("GET", "control", "", 200, want)
	w.ctl(t, "status --fail-on notice", 1, "the pool orders has no effect")
	w.apiShows("POST", "pools/orders/endpoints/127.0.0.1:2/ready", "", 200)
	w.ctl(t, "status --fail-on notice", 0, "All is well")
}
