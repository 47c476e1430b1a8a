package customers

import (
	"encoding/json"
	"testing"
	"time"

	"weir/internal/config"
)

func TestPlanViewHasNoConditions(t *testing.T) {
	got, _ := json.Marshal(planView(config.Plan{
		Name:   "gold",
		Limits: map[string]config.PlanLimit{"all": {Limit: config.Unlimited}, "none": {Limit: config.ZeroLimit}},
		Fee:    &config.Fee{Amount: "49", Currency: "EUR", Overrides: []config.FeeOverride{{When: "secret"}}},
		Prices: []config.Price{{Name: "own", When: "secret"}, {Name: "calls", Overrides: []config.PriceOverride{{When: "secret"}}}},
	}, 2, time.Time{}))
	const want = `{"name":"gold","customers":2,"fee":{"amount":"49","currency":"EUR"},"prices":[{"name":"calls"}],` +
		`"limits":{"all":-1,"none":0},"special_terms":true}`
	if string(got) != want {
		t.Errorf("got %s", got)
	}
}

func TestPlanViewHasTodaysTerms(t *testing.T) {
	plan := config.Plan{
		Fee: &config.Fee{Amount: "49", Currency: "EUR", Overrides: []config.FeeOverride{
			{When: `customer == "acme"`, Amount: "0"},
			{From: "2027-03-01", Until: "2027-04-01", Amount: "19"},
			{From: "2027-02-01", Amount: "59"},
		}},
		Prices: []config.Price{{Name: "calls", Price: "1", Overrides: []config.PriceOverride{{From: "2027-02-01", Price: "2"}}}},
	}
	zone := time.FixedZone("", 3600)
	for _, c := range []struct{ now, fee, price, next string }{
		{now: "2027-01-31T23:59", fee: "49", price: "1", next: "59 from 2027-02-01T00:00:00+01:00"},
		{now: "2027-02-01", fee: "59", price: "2", next: "19 from 2027-03-01T00:00:00+01:00"},
		{now: "2027-03-15", fee: "19", price: "2", next: "59 from 2027-04-01T00:00:00+01:00"},
		{now: "2027-04-01", fee: "59", price: "2"},
	} {
		now, _ := config.ParseTime(c.now, zone)
		view := planView(plan, 0, now)
		next := ""
		if view.NextFee != nil {
			next = view.NextFee.Amount + " from " + view.NextFee.From.Format(time.RFC3339)
		}
		if view.Fee.Amount != c.fee || view.Prices[0].Price != c.price || next != c.next {
			t.Errorf("got the fee %s, the price %s and next %q, want %+v", view.Fee.Amount, view.Prices[0].Price, next, c)
		}
	}
}
