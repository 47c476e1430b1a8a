package config

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestRedactedShowsVariablesNotValues: a header value is where people put the token of an upstream.
func TestRedactedShowsVariablesNotValues(t *testing.T) {
	const text = `
listeners: [{name: web, address: ":8000"}]
pools: [{name: up, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: all, pool: up, request: {set: [{name: authorization, value: "Bearer ${UPSTREAM_TOKEN}"}]}}]
`
	c, err := Parse("c.yaml", []byte(text), func(string) (string, bool) { return "s3cr3t-token", true })
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(c.Redacted())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(b), "s3cr3t") || !strings.Contains(string(b), "Bearer ${UPSTREAM_TOKEN}") {
		t.Errorf("%s", b)
	}
	if got := c.Routes[0].Request.Set[0].Value; got != "Bearer s3cr3t-token" {
		t.Errorf("in force: %q", got)
	}
}

func TestViewsShowTheVariablesOfGuards(t *testing.T) {
	const text = `
listeners: [{name: web, address: ":8000", allow: ["${OFFICE}"], deny: ["${LAB}/24"]}]
auth: {issuers: [{name: login, issuer: "https://login.test", audience: "${API}"}]}
routes:
  - name: all
    respond: {}
    allow: [192.0.2.1, "${OFFICE}"]
    auth: {require: [jwt], jwt: {claims: [{name: role, values: [ops, "${ROLE}", "${UNSET:-boss}"]}]}}
`
	env := map[string]string{"OFFICE": "10.77.0.0/16", "LAB": "10.77.1.0", "API": "orders", "ROLE": "wizard"}
	c, err := Parse("c.yaml", []byte(text), func(name string) (string, bool) { return env[name], env[name] != "" })
	if err != nil {
		t.Fatal(err)
	}
	settings, _ := c.Settings()
	shown := map[string]any{}
	for _, s := range settings {
		shown[s.Key] = s.Value
	}
	for key, want := range map[string]string{
		"listeners[0].allow[0]":                  "${OFFICE}",
		"listeners[0].deny[0]":                   "${LAB}/24",
		"auth.issuers[0].audience":               "${API}",
		"routes[0].allow[0]":                     "192.0.2.1",
		"routes[0].allow[1]":                     "${OFFICE}",
		"routes[0].auth.jwt.claims[0].values[0]": "ops",
		"routes[0].auth.jwt.claims[0].values[1]": "${ROLE}",
		"routes[0].auth.jwt.claims[0].values[2]": "${UNSET}",
	} {
		if shown[key] != want {
			t.Errorf("%s: got %v, want %s", key, shown[key], want)
		}
	}
}

func TestHideVariablesKeepsPositions(t *testing.T) {
	const text = `
listeners: [{name: web, address: ":8000"}]
routes: [{name: all, respond: {body: "${ONE} ${ODD} pin[${PIN}]"}}]
`
	env := map[string]string{"ONE": "1", "ODD": "line 77 x:88:99: \n[66]", "PIN": "4321"}
	c, err := Parse("c.yaml", []byte(text), func(name string) (string, bool) { return env[name], true })
	if err != nil {
		t.Fatal(err)
	}
	for message, want := range map[string]string{
		`c.yaml:1:1: routes[1].pool: no pool "1"`: `c.yaml:1:1: routes[1].pool: no pool "${ONE}"`,
		`it is used on line 1 of a.yaml`:          `it is used on line 1 of a.yaml`,
		`found "pin[4321]"`:                       `found "pin[${PIN}]"`,
		`found "line 77"`:                         `found "${ODD} ${ODD}"`,
		`x:88:99: failed`:                         `${ODD}:${ODD}:${ODD}: failed`,
		`found "\n[66]"`:                          `found "\${ODD}[${ODD}]"`,
	} {
		if got := c.HideVariables(message, c.Inputs()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
