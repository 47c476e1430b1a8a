package customers

import (
	"weir/internal/admin/api"
	"weir/internal/config"
)

func (r *Registry) listPlans(c *api.Call, _ api.None) (api.PlanList, error) {
	if _, err := r.latest(c.Context()); err != nil {
		return api.PlanList{}, err
	}
	customers := r.directory.Plans()
	list := api.PlanList{Plans: []api.Plan{}}
	for _, plan := range r.conf().Plans {
		list.Plans = append(list.Plans, planView(plan, customers[plan.Name]))
	}
	return list, nil
}

func planView(plan config.Plan, customers int) api.Plan {
	view := api.Plan{Name: plan.Name, Customers: customers, Routes: plan.Routes, Limits: map[string]int64{}}
	view.LatencyTargetMS = float64(plan.LatencyTarget.Microseconds()) / 1000
	for policy, l := range plan.Limits {
		if l.Limit == config.ZeroLimit {
			l.Limit = 0
		}
		view.Limits[policy] = l.Limit
	}
	if fee := plan.Fee; fee != nil {
		view.Fee = &config.Fee{Amount: fee.Amount, Currency: fee.Currency}
		view.SpecialTerms = len(fee.Overrides) > 0
	}
	for _, price := range plan.Prices {
		view.SpecialTerms = view.SpecialTerms || price.When != "" || len(price.Overrides) > 0
		if price.When == "" {
			price.Overrides = nil
			view.Prices = append(view.Prices, price)
		}
	}
	return view
}
