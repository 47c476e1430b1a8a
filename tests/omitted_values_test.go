package tests

import "testing"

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
	w.ctl(t, "status --fail-on notice", 0, "All is well")

	w.send(t, "GET", "/", ann).has("status 429")
	w.send(t, "GET", "/", bob).has("status 200")
	w.send(t, "GET", "/", ann, "X-Tenant: ip=2001:db8::/64").has("status 200")
	w.send(t, "OPTIONS", "/", ann, "Origin: https://app.example", "Access-Control-Request-Method: GET").has("status 200")
	w.ctl(t, "status --fail-on notice", 1, "the quota daily is refusing requests that have no tenant")
	w.ctl(t, "explain http://localhost/", 0, "counted by address, because the request has no tenant")
}
