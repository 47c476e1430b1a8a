package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file checks the prices of tokens, and the policies that charge them.

const maxUnitName = 40

// checkMeasure checks what a price counts, and the name of its unit.
func (k *checker) checkMeasure(p *Price, path string) {
	if utf8.RuneCountInString(p.Unit) > maxUnitName || strings.ContainsFunc(p.Unit, unicode.IsControl) {
		k.fault(path+".unit", "use up to %d characters on one line, such as calls", maxUnitName)
	}
	if !p.CountsTokens() {
		return
	}
	if p.Policy != "" || len(p.FormerPolicies) > 0 {
		k.fault(path+".measure", "tokens are recorded without a policy: remove `policy` and `former_policies`")
	}
	for i, route := range p.Routes {
		if k.known.routes.has(route) && !k.known.modelRoutes[route] {
			k.fault(fmt.Sprintf("%s.routes[%d]", path, i),
				"tokens are counted only on routes with `api`: set `api` on the route %s, or move it to former_routes", route)
		}
	}
}

// itemDimensions returns the dimensions by which the price may choose a part of a customer's usage. Those of the body always
// can. Some APIs have the model in the path, so a price of tokens can use any expr: dimension too.
func (p *Price) itemDimensions(all []Dimension, ofBody []string) []string {
	if !p.CountsTokens() {
		return ofBody
	}
	items := slices.Clone(ofBody)
	for i := range all {
		if slices.ContainsFunc(all[i].Sources(), func(from string) bool { return strings.HasPrefix(from, "expr:") }) {
			items = append(items, all[i].Name)
		}
	}
	return items
}

// findTokenPrices returns what policies need to know about the prices.
func (c *Config) findTokenPrices() *tokenPrices {
	found := &tokenPrices{isRecorded: c.Usage.Enabled}
	add := func(prices []Price, limits map[string]PlanLimit) {
		for _, p := range prices {
			if p.CountsTokens() {
				found.all = append(found.all, tokenPrice{Price: p, limits: limits})
			}
		}
	}
	for i := range c.Plans {
		add(c.Plans[i].Prices, c.Plans[i].Limits)
	}
	add(c.Prices, nil)
	return found
}

// ChargesMoney reports whether the units of one of c's policies come from token prices. Invoices never bill such units.
func ChargesMoney(c *Config, p *Policy) bool { return c.known != nil && c.known.exprs.chargesMoney(p) }

// DoubleBilling says why customers may pay twice for the tokens that a policy charges, or returns "". A quota of money that
// never renews is either credit or a cap on spending, and only its author knows which.
func (c *Config) DoubleBilling(p *Policy) string {
	isBalance := !p.Window.Renews() && len(p.Dimensions) > 0 && ChargesMoney(c, p)
	if !isBalance || !p.MayEnforce() || p.Parent != "" || p.statesPrepaid {
		return ""
	}
	return "charges for tokens that invoices also bill: set `prepaid: true` if customers have paid for this credit, or " +
		"`prepaid: false` if it only caps their spending"
}

// checkCredits refuses the file's policies that may bill twice. A stored policy only gets a warning, because it must stay active.
func (k *checker) checkCredits() {
	for i := range k.c.Policies {
		p := &k.c.Policies[i]
		if problem := k.c.DoubleBilling(p); problem != "" {
			k.fault(fmt.Sprintf("policies[%d].prepaid", i), "is missing, so the policy %s %s", p.Name, problem)
		}
	}
}
