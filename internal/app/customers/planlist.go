package customers

import (
	"time"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage/invoice"
)

func (r *Registry) listPlans(c *api.Call, _ api.None) (api.PlanList, error) {
	if _, err := r.latest(c.Context()); err != nil {
		return api.PlanList{}, err
	}
	customers := r.directory.Plans()
	list := api.PlanList{Plans: []api.Plan{}}
	quotas := policy.CustomerQuotas(r.from.Gateway.Snapshot().Policies)
	list.Currencies = currenciesOf(quotas, "")
	for _, plan := range r.conf().Plans {
		view := planView(plan, customers[plan.Name], time.Now().In(r.zone))
		view.Currencies = currenciesOf(quotas, plan.Name)
		list.Plans = append(list.Plans, view)
	}
	return list, nil
}

// currenciesOf returns the currency of each quota that charges a plan's customers money.
func currenciesOf(quotas map[string]policy.CustomerQuota, plan string) map[string]string {
	currencies := map[string]string{}
	for name, quota := range quotas {
		if currency := quota.Currency(&customer.Customer{Plan: plan}); currency != "" {
			currencies[name] = currency
		}
	}
	return currencies
}

// planView describes a plan's terms at now, which must be in usage.timezone.
func planView(plan config.Plan, customers int, now time.Time) api.Plan {
	view := api.Plan{Name: plan.Name, Customers: customers, Routes: plan.Routes, Limits: map[string]int64{}}
	view.LatencyTargetMS = float64(plan.LatencyTarget.Microseconds()) / 1000
	for name, l := range plan.Limits {
		if l.Limit == config.ZeroLimit {
			l.Limit = 0
		}
		view.Limits[name] = l.Limit
	}
	if fee := plan.Fee; fee != nil {
		amounts := invoice.ListPriceOf(plan.FeeAsPrice(), now.Location())
		view.Fee = &config.Fee{Amount: amounts.At(now).Price, Currency: fee.Currency}
		if from, ok := amounts.NextChange(now); ok {
			view.NextFee = &api.FeeChange{From: from, Amount: amounts.At(from).Price}
		}
		view.SpecialTerms = len(fee.Overrides) > 0
	}
	for _, price := range plan.Prices {
		view.SpecialTerms = view.SpecialTerms || price.When != "" || len(price.Overrides) > 0
		if price.When == "" {
			view.Prices = append(view.Prices, invoice.ListPriceOf(price, now.Location()).At(now))
		}
	}
	return view
}
