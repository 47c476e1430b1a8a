package limits

import (
	"net/http"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

func TestOmittedHeaderIsCountedByAddress(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
trusted_proxies: [127.0.0.1]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {}}]
policies: [{name: daily, dimensions: [tenant], algorithm: quota, limit: 2, window: year}]
`, map[string]string{"data": t.TempDir()})
	const ann, bob = "X-Forwarded-For: 2001:db8::1", "X-Forwarded-For: 192.0.2.2"
	w.Send(t, "GET", "/", ann).Has("status 200")
	w.Send(t, "GET", "/", "X-Forwarded-For: 2001:db8::2", "X-Tenant: ").Has("status 200")

	w.Send(t, "GET", "/", ann).Has("status 429")
	w.Send(t, "GET", "/", bob).Has("status 200")
	w.Send(t, "GET", "/", ann, "X-Tenant: ip=2001:db8::").Has("status 200")
	w.Send(t, "OPTIONS", "/", ann, "Origin: https://app.example", "Access-Control-Request-Method: GET").Has("status 200")
	w.Ctl(t, "status --fail-on notice", 1, "the quota daily is refusing requests that have no tenant")
	w.Ctl(t, "explain GET http://localhost/", 0, "counted by address, because the request has no tenant")

	w.API("DELETE", "/api/v1/keys/ip=2001:db8::1", "", 200)
	w.Send(t, "GET", "/", ann).Has("status 200")
}

func TestForwardAuthCountsByAddress(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web", decide: traefik}]
trusted_proxies: [127.0.0.1]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api}]
policies: [{name: hourly, dimensions: [tenant], limit: 1, window: 1h}]
`, map[string]string{"data": t.TempDir()})
	ask := func(method, client, want string, fields ...string) {
		t.Helper()
		described := []string{"X-Forwarded-Method: " + method, "X-Forwarded-For: " + client, "X-Forwarded-Uri: /", "X-Forwarded-Host: a"}
		w.Send(t, "GET", "/", append(described, fields...)...).Has(want)
	}
	ask("GET", "192.0.2.1", "status 200")
	ask("GET", "192.0.2.1", "status 429")
	ask("GET", "192.0.2.2", "status 200")
	ask("OPTIONS", "192.0.2.1", "status 200", "Origin: https://app.example", "Access-Control-Request-Method: GET")
}

func TestKeyHasOneCountWhereverItIsSent(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte("{}"))
	})
	w := harness.Start(t, `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
customers: [{name: acme, keys: [{sha256: "`+fixtures.SHA256Of(fixtures.AcmeKey)+`"}, {sha256: "`+fixtures.SHA256Of(fixtures.OtherKey)+`"}]}]
dimensions: [{name: api_key, from: "header:x-api-key", secret: true}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - name: api
    pool: up
    auth: {require: [key]}
    response: {set: [{name: X-Sent, value: "<${api_key}>"}], json: {set: [{path: sent, value: "${api_key}"}]}}
policies: [{name: monthly, when: api_key != "", dimensions: [api_key], algorithm: quota, limit: 2, window: year}]
`, map[string]string{"data": t.TempDir(), "up": up.Addr})
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200", "<"+fixtures.AcmeKey+">")
	w.Send(t, "GET", "/", "Authorization: Bearer "+fixtures.AcmeKey).Has("status 200", "<>").Lacks(fixtures.AcmeKey)
	w.Send(t, "GET", "/", "Authorization: Bearer "+fixtures.AcmeKey).Has("status 429")
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey).Has("status 429")
	w.Send(t, "GET", "/", "Authorization: Bearer "+fixtures.OtherKey).Has("status 200")
}
