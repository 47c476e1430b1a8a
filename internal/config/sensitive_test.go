package config

import (
	"encoding/json"
	"testing"
)

func TestHoldsSecret(t *testing.T) {
	c := mustParse(t, `
routes: [{name: a, respond: {body: x}}]
dimensions:
  - {name: twin, from: "header:x-customer"}
  - {name: customer, from: "header:X-Customer", secret: true}
  - {name: derived, from: "expr: customer.lowerAscii()"}
  - {name: api_key, from: "query:k"}
  - {name: visitor, from: "cookie:v"}
  - {name: tenant, from: "header:x-tenant"}
`)
	for want, texts := range map[bool][]string{
		true: {
			`when: api_key == "sk_live_1"`, `{"when": "\u0061pi_key == \u0022s\u0022"}`, `when: customer in ['s']`, `when: twin == """s"""`,
			`when: derived.startsWith("s")`, `when: visitor == "s"`, `when: key == "s"`, `when: int(customer) == 123456`,
			`when: request.headers["Authorization"] == "Bearer s"`, `when: request.headers.cookie.contains("s")`,
			`when: request.headers[?"x-api-key"].orValue("") == "s"`, `when: request.headers["x-" + "customer"] == "s"`,
			`when: request.query.k == "s"`, `when: ("s" in request.headers["cookie"].split(tenant))`,
			`overrides: [{when: customer == "s", limit: 1}]`, `cost: 'customer == "s" ? 0 : 1'`, `settle: 'customer == "s" ? 0 : 1'`,
			"limit: 1 # when: customer == 's'", `queue: {by: customer, weights: [{value: s, weight: 2}]}`,
			`{by: api_key, weights: [{value: s, weight: 2}]}`, `{unreadable`,
		},
		false: {
			`{name: per-key, dimensions: [api_key, customer], limit: 10000}`, `{dimensions: [api_key], when: tenant == "acme"}`,
			`when: api_key != ""`, `when: '"authorization" in request.headers'`, `when: request.headers["x-plan"] == "free"`,
			`when: request.path == "/oauth/token"`, `cost: int(request.headers[?"x-max-tokens"].orValue("1"))`,
			`settle: response.json.usage.total_tokens`, `{name: beta, share: 10%, by: api_key}`, `queue: {by: customer, weights: []}`,
			`queue: {by: tenant, weights: [{value: acme, weight: 2}]}`, `0.8`, `true`, `null`, `{}`, `[{"at": 0.8}]`,
		},
	} {
		for _, text := range texts {
			if c.HoldsSecret([]byte(text)) != want {
				t.Errorf("%s: want %v", text, want)
			}
		}
	}
}

func TestRedact(t *testing.T) {
	for _, c := range [][3]string{
		{"policies.a.overrides[0].when", `"k == 's'"`, `"[redacted]"`},
		{"policies.a.when", `null`, `null`},
		{"policies.a", `{"cost":"1","overrides":[{"limit":5,"when":"k == 's'"}]}`, `{"cost":"1","overrides":[{"limit":5,"when":"[redacted]"}]}`},
		{"backpressure.queue.weights", `[{"value":123,"weight":2}]`, `[{"value":"[redacted]","weight":2}]`},
	} {
		var value any
		err := json.Unmarshal([]byte(c[1]), &value)
		if got, _ := json.Marshal(Redact(c[0], value)); err != nil || string(got) != c[2] {
			t.Errorf("%s: %s, %v", c[0], got, err)
		}
	}
}
