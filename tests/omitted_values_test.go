package tests

import (
	"net/http"
	"testing"
)

func TestOmittedHeaderIsCountedByAddress(t *testing.T) {
	t.Parallel()
	w := startWeir(t, `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
trusted_proxies: [127.0.0.1]
dimensions: [{name: tenant, from: "header:x-tenant"}]
routes: [{name: api, respond: {}}]
policies: [{name: daily, dimensions: [tenant], algorithm: quota, limit: 2, window: year}]
`, map[string]string{"data": t.TempDir()})
	const ann, bob = "X-Forwarded-For: 2001:db8::1", "X-Forwarded-For: 192.0.2.2"
	w.send(t, "GET", "/", ann).has("status 200")
	w.send(t, "GET", "/", "X-Forwarded-For: 2001:db8::2", "X-Tenant: ").has("status 200")

	w.send(t, "GET", "/", ann).has("status 429")
	w.send(t, "GET", "/", bob).has("status 200")
	w.send(t, "GET", "/", ann, "X-Tenant: ip=2001:db8::").has("status 200")
	w.send(t, "OPTIONS", "/", ann, "Origin: https://app.example", "Access-Control-Request-Method: GET").has("status 200")
	w.ctl(t, "status --fail-on notice", 1, "the quota daily is refusing requests that have no tenant")
	w.ctl(t, "explain GET http://localhost/", 0, "counted by address, because the request has no tenant")

	w.api("DELETE", "/api/v1/keys/ip=2001:db8::1", "", 200)
	w.send(t, "GET", "/", ann).has("status 200")
}

func TestForwardAuthCountsByAddress(t *testing.T) {
	t.Parallel()
	w := startWeir(t, `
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
		w.send(t, "GET", "/", append(described, fields...)...).has(want)
	}
	ask("GET", "192.0.2.1", "status 200")
	ask("GET", "192.0.2.1", "status 429")
	ask("GET", "192.0.2.2", "status 200")
	ask("OPTIONS", "192.0.2.1", "status 200", "Origin: https://app.example", "Access-Control-Request-Method: GET")
}

func TestKeyHasOneCountWhereverItIsSent(t *testing.T) {
	t.Parallel()
	up := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte("{}"))
	})
	w := startWeir(t, `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
customers: [{name: acme, keys: [{sha256: "`+sha256Of(acmeKey)+`"}, {sha256: "`+sha256Of(otherKey)+`"}]}]
dimensions: [{name: api_key, from: "header:x-api-key", secret: true}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - name: api
    pool: up
    auth: {require: [key]}
    response: {set: [{name: X-Sent, value: "<${api_key}>"}], json: {set: [{path: sent, value: "${api_key}"}]}}
policies: [{name: monthly, when: api_key != "", dimensions: [api_key], algorithm: quota, limit: 2, window: year}]
`, map[string]string{"data": t.TempDir(), "up": up.addr})
	w.send(t, "GET", "/", "X-Api-Key: "+acmeKey).has("status 200", "<"+acmeKey+">")
	w.send(t, "GET", "/", "Authorization: Bearer "+acmeKey).has("status 200", "<>").lacks(acmeKey)
	w.send(t, "GET", "/", "Authorization: Bearer "+acmeKey).has("status 429")
	w.send(t, "GET", "/", "X-Api-Key: "+acmeKey).has("status 429")
	w.send(t, "GET", "/", "Authorization: Bearer "+otherKey).has("status 200")
}
