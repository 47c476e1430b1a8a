package config

import (
	"fmt"
	"strings"
	"testing"
)

const keyRoute = "pools: [{name: api, demo: {}}]\nroutes:\n  - {name: api, match: {path: /api}, pool: api, auth: {require: [key], key: {query: k}}}\n"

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
	for i := range maxDimensions - len(CallerDimensions) {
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
