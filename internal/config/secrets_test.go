package config

import (
	"encoding/json"
	"strings"
	"testing"
)

const secretDimensions = `
usage: {by: [email], hash: [email], hash_key: 0123456789abcdef}
dimensions:
  - {name: api_key, from: "query:k"}
  - {name: caller, from: "header:Authorization"}
  - {name: visitor, from: "cookie:v"}
  - {name: email, from: "header:x-email"}
  - {name: lower, from: "expr: api_key.lowerAscii()"}
  - {name: either, from: 'expr: api_key == "" ? "nobody" : api_key'}
  - {name: plan, from: 'expr: api_key == "PLANT1" ? "gold" : "PLANT2" == api_key ? "silver" : "free"'}
  - {name: owner, from: 'expr: {"PLANT3": "acme"}[?api_key].orValue("none")'}
  - {name: partition, from: "header:x-partition-key", public: true}
  - {name: author, from: "query:author"}
  - {name: tenant, from: "header:x-tenant"}
`

func parseWithPlants(text string) (*Config, error) {
	text = `listeners: [{name: web, address: ":8000"}]` + text
	return Parse("c.yaml", []byte(text), func(name string) (string, bool) {
		if name == "UNSET" {
			return "", false
		}
		return "PLANT-1-" + name, true
	})
}

func TestPathParameterNamedLikeACredentialIsSecret(t *testing.T) {
	s := mustParse(t, `
dimensions: [{name: hook, from: "path:token"}, {name: org, from: "path:org"}]
routes: [{name: hooks, match: {path: "/{org}/{token}"}, respond: {}}]`).Secrets()
	if !s.Dimension("hook") || s.Dimension("org") {
		t.Errorf("hook is secret: %v, and org: %v; want only the first", s.Dimension("hook"), s.Dimension("org"))
	}
}

func TestSecretDimensions(t *testing.T) {
	s := mustParse(t, secretDimensions).Secrets()
	for want, names := range map[bool][]string{
		true:  {"api_key", "caller", "visitor", "email", "lower", "either"},
		false: {"plan", "owner", "partition", "author", "tenant", "ip", "key"},
	} {
		for _, name := range names {
			if s.Dimension(name) != want {
				t.Errorf("%s: want %t", name, want)
			}
		}
	}
	if !s.Field("K") || !s.Field("X-Email") || !s.Field("access_token") || s.Field("X-Partition-Key") || s.Field("x-tenant") {
		t.Error("wrong fields")
	}
}

func TestSecretsInExpressions(t *testing.T) {
	s := mustParse(t, secretDimensions).Secrets()
	for expression, want := range map[string]string{
		`tenant == "acme"`:                                     `tenant == "acme"`,
		`api_key == "s1" && tenant == "acme"`:                  `api_key == "[redacted]" && tenant == "acme"`,
		`api_key != "" || email in ['a@b', r"c\"]`:             `api_key != "" || email in ["[redacted]", "[redacted]"]`,
		`["s"].exists(k, true && k == api_key)`:                `["[redacted]"].exists(k, true && k == api_key)`,
		`request.headers["x-api-key"] == """s"1"""`:            `request.headers["x-api-key"] == "[redacted]"`,
		`"cookie" in request.headers`:                          `"cookie" in request.headers`,
		`"s" in request.headers["cookie"].split(";")`:          `"[redacted]" in request.headers["cookie"].split(";")`,
		`int(api_key) == 123456 ? 0 : 1 // was 654321`:         `int(api_key) == "[redacted]" ? 0 : 1 // [redacted]`,
		`api_key == sk_live_4f9a1c`:                            `api_key == "[redacted]"`,
		`api_key == "never closed`:                             `api_key == "[redacted]"`,
		`api_key == "a" ? "gold" : "b" == api_key ? "x" : "y"`: `api_key == "[redacted]" ? "gold" : "[redacted]" == api_key ? "x" : "y"`,
	} {
		if got := s.Expression(expression); got != want {
			t.Errorf("%s\n got %s\nwant %s", expression, got, want)
		}
	}
}

func TestNoViewOfAConfigurationHasASecret(t *testing.T) {
	c, err := parseWithPlants(secretDimensions + `
  - {name: session, from: "cookie:s", default: PLANT4}
jwt: {audience: api, jwks_url: "https://idp.test/keys?x=PLANT5"}
alerts: {receivers: [{name: chat, type: command, command: [echo, "https://chat.test/PLANT6"]}]}
backpressure: {queue: {by: api_key, weights: [{value: PLANT7, weight: 2}]}}
pools:
  - name: up
    endpoints: [{address: "127.0.0.1:1"}]
    health: {active: {path: "/health?x=PLANT8", headers: [{name: x-probe, value: PLANT9}]}}
routes:
  - name: all
    pool: up
    match: {path: "/hook/${HOOK}", headers: [{name: x-api-key, regex: "^PLANT10$"}], query: [{name: k, value: PLANT11}]}
    request: {set: [{name: authorization, value: "Bearer PLANT12"}, {name: x-origin, value: "${UNSET:-PLANT13}"}, {name: x-plain, value: shown}]}
  - {name: moved, match: {path: /old}, redirect: {to: "https://new.test/?token=PLANT14&page=2"}}
  - {name: fixed, respond: {body: "${BODY}"}}
policies: [{name: p, limit: 1, window: 1s, when: 'api_key in ["${ONE}", "PLANT15"]'}]
`)
	if err != nil {
		t.Fatal(err)
	}
	settings, _ := c.Settings()
	s := c.Secrets()
	text, err := json.Marshal([]any{c, settings, s.View(c.Policies[0].View()), s.View(c.Backpressure.View())})
	if err != nil {
		t.Fatal(err)
	}
	if _, after, found := strings.Cut(string(text), "PLANT"); found {
		t.Errorf("PLANT%.40s", after)
	}
	for _, want := range []string{`"shown"`, `/hook/${HOOK}`, `page=2`, `[\"${ONE}\", \"[redacted]\"]`, `\"gold\"`, `"echo"`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is missing", want)
		}
	}
}

func TestEmptyVariableStandsForNoOtherValue(t *testing.T) {
	c, err := parseWithPlants("\nroutes: [{name: fixed, respond: {body: \"${UNSET:-}\"}}]")
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Secrets().Path(""); got != "" {
		t.Errorf("an omitted path is shown as %q, want nothing", got)
	}
}

func TestFaultsHaveNoSecret(t *testing.T) {
	for _, text := range []string{
		`policies: [{name: p, limit: 1, window: 1s, when: 'apikey in ["${ONE}", "PLANTed"]'}]`,
		`policies: [{name: p, limit: 1, window: 1s, when: 'api_key = "PLANTed"'}]`,
		`policies: [{name: p, limit: 1, window: 1s, when: 'api_key == PLANT_live_1234'}]`,
		`policies: [{name: p, limit: 1, window: 1s, when: 'api_key == "${ONE}'}]`,
		`routes: [{name: a, respond: {}, match: {headers: [{name: cookie, regex: "PLANT-1234("}]}}]`,
	} {
		if _, err := parseWithPlants(secretDimensions + text); err == nil || strings.Contains(err.Error(), "PLANT") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
