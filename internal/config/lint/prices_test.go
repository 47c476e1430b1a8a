package lint

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestPoliciesThatChangeBillsAreWarnedOf(t *testing.T) {
	for _, c := range []struct{ usage, policy, price, want string }{
		{"", "cost: 50", "", "the highest cost"},
		{"", "cost: 50, mode: off", "", "its cost is not billed"},
		{"", "cost: 50", "measure: requests", ""},
		{"", "mode: off", "", ""},
		{"units: plan", "cost: 50", "", ""},
		{"units: guard", "mode: off", "", "are not billed"},
		{"units: guard", "mode: shadow", "", ""},
		{"", "mode: off", "policy: guard", "are not billed"},
		{"", "", "policy: plan, former_policies: [guard]", "billed twice"},
	} {
		conf, err := config.Parse("f", fmt.Appendf(nil, "listeners: [{name: w, address: ':8000'}]\nusage: {%s}\n"+
			"routes: [{name: r, respond: {body: ok}}]\npolicies: [{name: plan, limit: 99}, {name: guard, limit: 99, %s}]\n"+
			"prices: [{name: p, currency: EUR, price: 1, %s}]", c.usage, c.policy, c.price), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		got := Warnings(conf, time.Now())
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestStoredCreditWarnsOfDoubleBilling(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
prices: [{name: in, measure: input_tokens, currency: EUR, price: 1}]`
	const credit = "{name: credit, dimensions: [customer], algorithm: quota, window: never, limit: 5, settle: response.price, %s}"
	base, err := config.Parse("f", []byte(file), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	for keys, want := range map[string]bool{"": true, "prepaid: true": false, "prepaid: false": false} {
		conf, err := base.With([]config.Extra{{Name: "credit", Text: fmt.Appendf(nil, credit, keys)}})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, text := range PolicyBillingWarnings(conf) {
			got += text
		}
		if strings.Contains(got, "invoices also bill") != want {
			t.Errorf("with %q, the warnings are %q", keys, got)
		}
	}
}
