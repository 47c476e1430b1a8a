package lint

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAuthWarnings(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		got := fmt.Sprint(Warnings(mustParse(t, keyRoute+text), time.Now()))
		if warned := strings.Contains(got, "auth"); warned != (want != "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	const open = "  - {name: open, pool: api}\n"
	f(open+"policies: [{name: p, dimensions: [customer], limit: 1}]", "")
	f(open+"policies: [{name: p, dimensions: [customer], limit: 1, routes: [api, open]}]", "routes without auth (open)")
	f(open+"policies: [{name: p, dimensions: [customer], limit: 1, routes: [api]}]", "")
	f(open+"policies: [{name: p, dimensions: [customer], limit: 1}]\ndimensions: [{name: customer, from: host}]", "")
	f("  - {name: health, respond: {}}\npolicies: [{name: p, dimensions: [customer], limit: 1}]", "")
	f("  - {name: mine, usage: true}\nusage: {by: [customer]}", "always returns 401")

	const byPlan = "policies: [{name: p, dimensions: [plan], limit: 1, routes: [open]}]\nplans: [{name: free}]\n"
	f(open+byPlan, "routes without auth (open)")
	f(open+byPlan+"trusted_proxies: [10.0.0.1]\ndimensions: [{name: customer, from: 'header:x-tenant', trusted: true}]", "")

	const bySubject = issuerAndSubject + "policies: [{name: p, dimensions: [subject], limit: 1}]\n"
	f(bySubject, "add `auth: {require: [jwt]}` to the policy's routes")
	f(strings.Replace(bySubject, "limit: 1", "limit: 1, routes: [api]", 1), "routes without auth that requires jwt (api)")
	f(bySubject+"jwt: {jwks_url: 'https://a.example/keys', issuer: a, audience: api}", "")
}
