package customers

import (
	"encoding/json"
	"testing"

	"weir/internal/config"
)

func TestPlanViewHasNoConditions(t *testing.T) {
	got, _ := json.Marshal(planView(config.Plan{
		Name:   "gold",
		Limits: map[string]config.PlanLimit{"all": {Limit: config.Unlimited}, "none": {Limit: config.ZeroLimit}},
		Fee:    &config.Fee{Amount: "49", Currency: "EUR", Overrides: []config.FeeOverride{{When: "secret"}}},
		Prices: []config.Price{{Name: "own", When: "secret"}, {Name: "calls", Overrides: []config.PriceOverride{{When: "secret"}}}},
	}, 2))
	const want = `{"name":"gold","customers":2,"fee":{"amount":"49","currency":"EUR"},"prices":[{"name":"calls"}],` +
		`"limits":{"all":-1,"none":0},"special_terms":true}`
	if string(got) != want {
		t.Errorf("got %s", got)
	}
}
