package billing

import (
	"testing"

	"weir/internal/config"
)

func TestMoneySetsNoUnits(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
prices: [{name: in, measure: input_tokens, currency: EUR, price: 1}, {name: calls, currency: EUR, price: 1}]
policies: [{name: money, limit: 5, settle: response.price}, {name: weight, limit: 5, cost: 2}]`
	conf, err := config.Parse("f", []byte(file), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	if got := termsOf(conf).Policies; len(got) != 1 || got["weight"] == "" {
		t.Errorf("the policies that set units are %v, want only weight", got)
	}
}
