package security

import (
	"net/http"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// The status shows each open door of the file, and the advised settings close them.
func TestAccessWarningsAndTheirSettings(t *testing.T) {
	t.Parallel()
	const otherSecret = "another-secret-of-at-least-32-characters"
	addresses := map[string]string{
		"up":      harness.Serve(t, showRequest).Addr,
		"service": harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-User", "acme") }).Addr,
	}
	start := func(issuer, dimension, orders, staff string) *harness.Weir {
		return harness.Start(t, authBase+`
trusted_proxies: [192.0.2.0/24]
jwt: {secret: "`+fixtures.TokenSecret+`", issuer: ours}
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
		return "Authorization: Bearer " + fixtures.SignerHS(secret).Token(t, claims)
	}
	ours, theirs := bearer(fixtures.TokenSecret, "ours"), bearer(otherSecret, "theirs")

	w := start(", shares_customers: true", "", ", without_scopes: allow", "")
	w.Ctl(t, "status --fail-on notice", 1, "can grant the claims required by the route staff", "choose which account is billed")
	w.Send(t, "GET", "/orders").Has("status 200")
	w.Send(t, "GET", "/staff", theirs).Has("status 200")
	w.Send(t, "GET", "/api", theirs).Has("Weir-Customer: acme")
	w.Send(t, "GET", "/", "X-Tenant: acme").Has("X-Payer: acme")

	w = start(`, prefix: "partner/"`, ", trusted: true", ", without_scopes: deny", ", issuers: [jwt]")
	w.Ctl(t, "status --fail-on notice", 0, "All is well")
	w.Send(t, "GET", "/orders").Has("status 403", "scope write")
	w.Send(t, "GET", "/orders", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200")
	w.Send(t, "GET", "/staff", theirs).Has("status 401")
	w.Send(t, "GET", "/staff", ours).Has("status 200")
	w.Send(t, "GET", "/api", theirs).Has("Weir-Customer: partner/acme")
	w.Send(t, "GET", "/", "X-Tenant: acme").Has("X-Payer: nobody")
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
	w := harness.Start(t, file, map[string]string{"data": t.TempDir()})
	w.APIShows("POST", "pools/orders/endpoints/127.0.0.1:2/drain", "", 200)
	w.WriteConfig(strings.ReplaceAll(file, "orders", "shop"))
	w.APIShows("POST", "config/reload", "", 200, want)
	w.APIShows("GET", "control", "", 200, want)
	w.Ctl(t, "status --fail-on notice", 1, "the pool orders has no effect")
	w.APIShows("POST", "pools/orders/endpoints/127.0.0.1:2/ready", "", 200)
	w.Ctl(t, "status --fail-on notice", 0, "All is well")
}
