package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const keyRoute = "pools: [{name: api, demo: {}}]\nroutes:\n  - {name: api, match: {path: /api}, pool: api, auth: {require: [key], key: {query: k}}}\n"

func TestAuthWarnings(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		got := fmt.Sprint(mustParse(t, keyRoute+text).Warnings(time.Now()))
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

	const bySubject = issuerAndSubject + "policies: [{name: p, dimensions: [subject], limit: 1}]\n"
	f(bySubject, "add `auth: {require: [jwt]}` to the policy's routes")
	f(strings.Replace(bySubject, "limit: 1", "limit: 1, routes: [api]", 1), "routes without auth that requires jwt (api)")
	f(bySubject+"jwt: {jwks_url: 'https://a.example/keys', issuer: a, audience: api}", "")
}

const issuerAndSubject = `auth: {issuers: [{name: a, issuer: "https://a.example", audience: api}]}
dimensions: [{name: subject, from: "jwt:sub"}]
`

func TestRoutesCannotMatchOnClaimsOfIssuers(t *testing.T) {
	text := keyRoute + "  - {name: admin, match: {when: 'subject == \"root\"'}, pool: api, auth: {require: [jwt]}}\n" + issuerAndSubject
	if _, err := Parse("x", []byte(text), noEnv); err == nil || !strings.Contains(err.Error(), "subject is not available until the route is matched") {
		t.Errorf("got %v", err)
	}
}

func TestCallerDimensionsCountTowardsTheLimit(t *testing.T) {
	text := keyRoute + "dimensions:\n"
	for i := range maxDimensions - len(callerDimensions) {
		text += fmt.Sprintf("  - {name: d%d, from: host}\n", i)
	}
	mustParse(t, text)
	_, err := Parse("x", []byte(text+"  - {name: last, from: host}\n"), noEnv)
	if err == nil || !strings.Contains(err.Error(), "at most 55 dimensions are allowed in addition to customer, plan, key_id") {
		t.Errorf("got %v", err)
	}
}

func TestKeysAreSecretAndTheirIDsAreNot(t *testing.T) {
	s := mustParse(t, keyRoute+"dimensions: [{name: short, from: 'expr: key_id + plan'}]").Secrets()
	if !s.Field("k") || s.Dimension("key_id") || s.Dimension("short") {
		t.Errorf("secret fields %v, dimensions %v", s.fields, s.dimensions)
	}
}
