package lint

import (
	"fmt"
	"iter"
	"slices"

	"weir/internal/config"
	"weir/internal/config/routeset"
)

// PolicyBillingWarnings yields the position of each policy that may change a bill by accident, with the warning.
func PolicyBillingWarnings(conf *config.Config) iter.Seq2[int, string] {
	c := linter{conf}
	return func(yield func(int, string) bool) {
		billsUnits := false // some price bills the units of the totals
		priced := map[string]bool{}
		former := map[string]bool{}
		for _, p := range c.AllPrices() {
			priced[p.Policy] = true
			billsUnits = billsUnits || p.Measure == "units" && p.Policy == "" && len(p.FormerPolicies) == 0
			for _, name := range p.FormerPolicies {
				former[name] = former[name] || p.Policy != ""
			}
		}
		for i := range c.Policies {
			p := &c.Policies[i]
			off := p.Mode == "off"
			maySetUnits := billsUnits && c.Usage.Units == "" && p.Algorithm != "concurrency" && (p.Cost != "1" || p.Settle != "")
			maySetUnits = maySetUnits && !config.ChargesMoney(c.Config, p)
			doubleBilling := c.DoubleBilling(p)
			var text string
			switch {
			case off && (priced[p.Name] || billsUnits && c.Usage.Units == p.Name):
				text = "has `mode: off`, so it records no usage and its requests are not billed; use `mode: shadow` to count requests without rejecting them"
			case doubleBilling != "":
				text = doubleBilling
			case maySetUnits && p.HasBothModes():
				text = "is in shadow mode for some requests, so its cost is billed only for the others; set usage.units to the policy you bill by"
			case maySetUnits && p.Mode != "enforce":
				text = fmt.Sprintf("has `mode: %s`, so its cost is not billed; set usage.units to the policy you bill by", p.Mode)
			case maySetUnits:
				text = "has a cost, and the highest cost among a request's policies is billed; set usage.units to the " +
					"policy you bill by, or set `measure: requests` on the prices"
			case billsUnits && p.Settle != "" && !off && !priced[p.Name] && c.isBesideBilledUnits(p):
				text = "settles a cost on routes that the policy in usage.units does not cover, so requests on those routes are " +
					"billed as 0 units; add a price whose policy is " + p.Name
			case former[p.Name] && !off:
				text = "is still active but is listed in a price's former_policies, so a request may be billed twice: remove the policy or that entry"
			default:
				continue
			}
			if !yield(i, "the policy "+p.Name+" "+text) {
				return
			}
		}
	}
}

// warnOfRequestsReportedTwice finds prices for requests that would also count Envoy's reports of a cost of 0.
func (c linter) warnOfRequestsReportedTwice(warn warnFunc) {
	for i, domain := range c.RLS {
		for j, rule := range domain.Rules {
			countsCalls := func(p config.Price) bool {
				return (p.Measure == "requests" || p.Measure == "successes") && p.Routes == nil && (p.Policy == "" || p.Policy == rule.Policy)
			}
			if rule.AfterResponse && slices.ContainsFunc(c.AllPrices(), countsCalls) {
				warn(fmt.Sprintf("rls[%d].rules[%d].after_response", i, j), "a price is based on the number of requests, "+
					"so a cost of 0 reported by Envoy is billed as a second request: price by units, or restrict the price to a policy "+
					"whose descriptor Envoy sends only before the request")
			}
		}
	}
}

// isBesideBilledUnits reports whether a policy has none of the routes of the policy that usage.units names.
func (c linter) isBesideBilledUnits(p *config.Policy) bool {
	i := slices.IndexFunc(c.Policies, func(billed config.Policy) bool { return billed.Name == c.Usage.Units })
	return i >= 0 && len(p.Routes) > 0 && len(c.Policies[i].Routes) > 0 && !routeset.Intersect(p.Routes, c.Policies[i].Routes)
}

// warnOfTokenPrices finds token prices that bill nothing.
func (c linter) warnOfTokenPrices(warn warnFunc) {
	countsTokens := slices.ContainsFunc(c.Routes, func(r config.Route) bool { return r.API != "" })
	warnOfList := func(list string, prices []config.Price) {
		if i := slices.IndexFunc(prices, func(p config.Price) bool { return p.CountsTokens() }); i >= 0 && !countsTokens {
			warn(fmt.Sprintf("%s[%d].measure", list, i), "tokens are counted only on routes with `api`, so this price bills nothing: set `api` on the route")
		}
	}
	warnOfList("prices", c.Prices)
	for i := range c.Plans {
		warnOfList(fmt.Sprintf("plans[%d].prices", i), c.Plans[i].Prices)
	}
}
