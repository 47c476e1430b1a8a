package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestPoliciesThatChargePrices(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
policies: [{name: credit, dimensions: [customer], algorithm: quota, window: never, limit: 5, settle: response.price, %s}]
%s`
	const (
		flat   = "prices: [{name: in, measure: input_tokens, currency: EUR, price: 1}, {name: calls, currency: EUR, price: 1}]\n"
		tiered = "prices: [{name: in, measure: input_tokens, currency: EUR, included: 5, price: 1}]"

		overridden = "usage: {by: [customer]}\nprices: [{name: in, measure: input_tokens, currency: EUR, price: 1, overrides: [{included: 5, "
	)
	for _, c := range []struct{ policy, rest, want string }{
		{"prepaid: true", flat, ""},
		{"prepaid: false", flat, ""},
		{"", flat, "policies[0].prepaid: is missing"},
		{"mode: shadow", flat, ""},
		{"prepaid: true, scope: strict, on_outage: open", flat, "neither the credit nor the invoice is charged"},
		{"prepaid: true", overridden + `when: 'customer == "big"'}]}]`, ""},
		{"prepaid: true", overridden + "from: 2026-01-01}]}]", "no fixed price"},
		{"prepaid: true", "", "tokens have no price"},
		{"prepaid: true", flat + "usage: {enabled: false}", "set `usage.enabled: true`"},
		{"prepaid: true", flat + "plans: [{name: big, " + tiered + "}]", "no fixed price"},
		{"prepaid: true", flat + "plans: [{name: big, limits: {credit: {limit: unlimited}}, " + tiered + "}]", ""},
		{`prepaid: true, when: 'plan != "big"'`, flat + "plans: [{name: big, " + tiered + "}]", ""},
	} {
		got := ""
		if conf, err := Parse("f", fmt.Appendf(nil, file, c.policy, c.rest), noEnv); err != nil {
			got = err.Error()
		} else if warnings := conf.Warnings(time.Now()); len(warnings) > 0 {
			got = warnings.Error()
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestViewKeepsAStatedPrepaid(t *testing.T) {
	load := func(key string) (view, hash string) {
		t.Helper()
		conf, err := Parse("f", []byte(`
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: cap, dimensions: [ip], algorithm: quota, window: never, limit: 5, `+key+`}]`), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		text, err := conf.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		return string(text), conf.Hash()
	}
	stated, statedHash := load("prepaid: false")
	omitted, omittedHash := load("")
	if !strings.Contains(stated, `"prepaid":false`) || strings.Contains(omitted, `"prepaid"`) {
		t.Errorf("only the first view should have prepaid:\n%s\n%s", stated, omitted)
	}
	if statedHash != omittedHash {
		t.Errorf("prepaid: false changes the hash from %s to %s, which it doesn't in 0.9.0", omittedHash, statedHash)
	}
}
