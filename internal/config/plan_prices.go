package config

import (
	"fmt"
	"slices"
)

// CustomerDimension is the default of usage.by.
const CustomerDimension = "customer"

// FeeMeasure is the Measure of the price that stands for a plan's fee.
const FeeMeasure = "days"

// BillsPlans reports whether some plan has a fee or prices.
func (c *Config) BillsPlans() bool {
	return slices.ContainsFunc(c.Plans, func(p Plan) bool { return p.Fee != nil || len(p.Prices) > 0 })
}

// InvoiceBy returns the dimensions that say who gets an invoice. With plans that cost something, a customer gets only one.
func (c *Config) InvoiceBy() []string {
	if c.BillsPlans() {
		return []string{CustomerDimension}
	}
	return c.Usage.By
}

// AllPrices returns the prices of the plans, and then Prices. Each plan begins with its fee, which has no Price if the plan is free.
// The names include the plan's, so they are unique.
func (c *Config) AllPrices() []Price {
	if !c.BillsPlans() {
		return c.Prices
	}
	var all []Price
	for _, plan := range c.Plans {
		all = append(all, plan.FeeAsPrice())
		for _, p := range plan.Prices {
			p.Plan = plan.Name
			p.WholeAllowance = plan.WholeAllowance
			p.Name = plan.Name + ": " + p.Name
			all = append(all, p)
		}
	}
	return append(all, c.Prices...)
}

// FeeAsPrice returns the plan's fee as a price for its days.
func (p *Plan) FeeAsPrice() Price {
	price := Price{Name: p.Name + " plan", Plan: p.Name, Measure: FeeMeasure}
	if p.Fee == nil {
		return price
	}
	price.Price = p.Fee.Amount
	price.Currency = p.Fee.Currency
	for _, o := range p.Fee.Overrides {
		price.Overrides = append(price.Overrides, PriceOverride{When: o.When, From: o.From, Until: o.Until, Price: o.Amount})
	}
	return price
}

// checkPlanPrices checks the fees and prices of the plans.
func (k *checker) checkPlanPrices() {
	if k.c.BillsPlans() && !slices.Contains(k.c.Usage.By, CustomerDimension) {
		k.fault("usage.by", "plans with a fee or prices are billed per customer: add `customer` to usage.by, or remove usage.by")
	}
	for i := range k.c.Plans {
		plan, path := &k.c.Plans[i], fmt.Sprintf("plans[%d]", i)
		k.checkPrices(path+".prices", plan.Prices)
		currency := ""
		if plan.Fee != nil {
			k.checkFee(path+".fee", plan)
			currency = plan.Fee.Currency
		}
		for j, p := range plan.Prices {
			if currency == "" {
				currency = p.Currency
			}
			if p.Currency != currency {
				k.fault(fmt.Sprintf("%s.prices[%d].currency", path, j),
					"the plan is priced in %s, and an invoice can have only one currency: use %s", currency, currency)
			}
		}
	}
}

func (k *checker) checkFee(path string, plan *Plan) {
	k.checkAmount(path+".amount", plan.Fee.Amount)
	k.checkCurrency(path+".currency", plan.Fee.Currency)
	for i, o := range plan.Fee.Overrides {
		path := fmt.Sprintf("%s.overrides[%d]", path, i)
		k.checkAmount(path+".amount", o.Amount)
		k.checkDay(path+".from", o.From)
		k.checkDay(path+".until", o.Until)
	}
	if !k.faultyBelow(path) {
		k.checkPriceOverrides(path, plan.FeeAsPrice().Overrides)
	}
}

// checkDay checks the time at which a fee changes.
func (k *checker) checkDay(path, text string) {
	t := k.checkHour(path, text)
	if !t.IsZero() && t.Add(-1).Day() == t.Day() {
		k.fault(path, "fees are charged by the day in usage.timezone: use %s", t.Format("2006-01-02"))
	}
}
