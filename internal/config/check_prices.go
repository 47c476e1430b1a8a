package config

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"weir/internal/match/expr"
)

var (
	decimalForm  = regexp.MustCompile(`^(0|[1-9][0-9]{0,17})(\.[0-9]{1,18})?$`)
	currencyForm = regexp.MustCompile(`^[A-Z]{3}$`)
)

const maxInvoiceText = 4 << 10

// checkBilling checks the prices, and the routes that show callers their usage.
func (k *checker) checkBilling() {
	for i := range k.c.Routes {
		if k.c.Routes[i].Usage && (!k.c.Usage.Enabled || len(k.c.Usage.By) == 0) {
			k.fault(fmt.Sprintf("routes[%d].usage", i), "the route requires usage to be recorded per client: enable usage, and add a dimension to usage.by")
		}
	}
	k.checkPrices("prices", k.c.Prices)
	k.checkPlanPrices()
	for key, text := range map[string]string{"seller": k.c.Invoices.Seller, "footer": k.c.Invoices.Footer} {
		if len(text) > maxInvoiceText {
			k.fault("invoices."+key, "is longer than %d bytes: shorten it", maxInvoiceText)
		}
	}
}

// checkPrices checks the prices of one list.
func (k *checker) checkPrices(list string, prices []Price) {
	k.checkNames(list, len(prices), func(i int) string { return prices[i].Name })
	ofBody := k.c.bodyUse().dimensions
	earlier := map[priceScope]map[string][]int{} // by their condition
	for i, p := range prices {
		path := fmt.Sprintf("%s[%d]", list, i)
		k.checkPayerCondition(path+".when", p.When, p.itemDimensions(k.c.Dimensions, ofBody))
		k.checkMeasure(&p, path)
		k.checkTiers(path, p.Price, p.Tiers)
		k.checkPriceOverrides(path, p.Overrides)
		if p.Price == "" && len(p.Tiers) == 0 && !k.faultyBelow(path) {
			k.fault(path, "has no amount; set `price: 0.002`, or `tiers`")
		}
		k.checkCurrency(path+".currency", p.Currency)
		k.checkPricedNames(path, &p)
		scope := priceScope{p.Policy, fmt.Sprint(p.Routes, p.FormerRoutes)}
		allRoutes := priceScope{p.Policy, "[] []"}
		above := slices.Concat(covering(earlier[scope], p.When), covering(earlier[allRoutes], p.When))
		slices.Sort(above)
		for _, j := range above {
			if prices[j].hides(&p) {
				k.fault(path, "never applies, because %s matches first: move this price above that one", quote(prices[j].Name))
				break
			}
		}
		if earlier[scope] == nil {
			earlier[scope] = map[string][]int{}
		}
		if !k.faults.paths[path] { // what a hidden price hides is hidden already
			earlier[scope][p.When] = append(earlier[scope][p.When], i)
		}
	}
}

func (k *checker) checkCurrency(path, code string) {
	if !currencyForm.MatchString(code) {
		k.fault(path, "%s is not a valid currency code: use three capital letters, such as EUR", quote(code))
	}
}

func (k *checker) checkAmount(path, text string) {
	if text != "" && !decimalForm.MatchString(text) {
		k.fault(path, "%s is not a valid price: use a plain decimal such as 0.002, with at most 18 digits on each side of the point", quote(text))
	}
}

// priceScope groups the prices that may hide each other.
type priceScope struct{ policy, routes string }

// covering returns the positions of the entries that have no condition or this one, in order.
func covering(byCondition map[string][]int, when string) []int {
	if when == "" {
		return byCondition[""]
	}
	return slices.Sorted(slices.Values(slices.Concat(byCondition[""], byCondition[when])))
}

// hides reports whether p takes all the usage that below would take from the same payer.
func (p *Price) hides(below *Price) bool {
	sameCounts := p.Measure == below.Measure && p.Policy == below.Policy &&
		slices.Equal(p.FormerPolicies, below.FormerPolicies)
	sameRoutes := slices.Equal(p.Routes, below.Routes) && slices.Equal(p.FormerRoutes, below.FormerRoutes)
	return sameCounts && (sameRoutes || len(p.Routes)+len(p.FormerRoutes) == 0)
}

// checkPricedNames checks the routes and policies that a price names.
func (k *checker) checkPricedNames(path string, p *Price) {
	for j, route := range p.Routes {
		if !k.known.routes.has(route) {
			k.fault(fmt.Sprintf("%s.routes[%d]", path, j), "%s; if the route was renamed or removed, move it to former_routes",
				k.hints.undefined("route", route, k.known.routes.list))
		}
	}
	for j, name := range p.FormerPolicies {
		path := fmt.Sprintf("%s.former_policies[%d]", path, j)
		switch {
		case !nameForm.MatchString(name):
			k.fault(path, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(name))
		case name == p.Policy || slices.Contains(p.FormerPolicies[:j], name):
			k.fault(path, "the policy %s appears twice: remove one", quote(name))
		}
	}
}

// checkPayerCondition checks a condition that sees only what the books know about a payer.
// With plans, it may use only the customer and the dimensions in items.
func (k *checker) checkPayerCondition(path, when string, items []string) {
	if when == "" || k.known.exprs.env == nil {
		return
	}
	p, err := k.known.exprs.env.Compile(when, expr.Bool)
	if err != nil {
		k.fault(path, "%v", err)
		return
	}
	if p.ReadsRequest() {
		k.fault(path, "the usage store does not record individual requests: use the dimensions in usage.by")
	}
	for _, i := range p.Uses() {
		switch name := k.known.dimensions.list[i]; {
		case name == "route":
			k.fault(path, "this condition selects billing accounts, not routes: use the price's `routes` key to select routes")
		case k.c.BillsPlans() && items == nil && name != CustomerDimension && k.c.bodyUse().inDimensions(name):
			k.fault(path, "an override applies to all of a customer's usage, so it can't use %s: add a separate price with this condition", name)
		case k.c.BillsPlans() && name != CustomerDimension && !slices.Contains(items, name):
			k.fault(path, "with plans, invoices are issued per customer, so a condition can't use %s: put the price under a plan", name)
		case !slices.Contains(k.c.Usage.By, name):
			k.fault(path, "usage is not recorded by %s: add it to usage.by", name)
		case slices.Contains(k.c.HashedPayers(), name):
			if _, only := p.Compared(name); !only {
				k.fault(path, "the usage store keeps only a hash of %s: compare it with complete values using ==, != or in", name)
			}
		}
	}
}

func (k *checker) checkTiers(path, price string, tiers []Tier) {
	k.checkAmount(path+".price", price)
	if price != "" && len(tiers) > 0 {
		k.fault(path+".tiers", "`price` and `tiers` are mutually exclusive: remove one")
	}
	var below int64
	for i, t := range tiers {
		path := fmt.Sprintf("%s.tiers[%d]", path, i)
		k.checkAmount(path+".price", t.Price)
		if last := i == len(tiers)-1; last && t.UpTo != 0 {
			k.fault(path+".up_to", "usage beyond the last tier would have no price: remove up_to, or add a tier without it")
		} else if !last && t.UpTo <= below {
			k.fault(path+".up_to", "tiers must be in ascending order: use more than %d", below)
		}
		below = t.UpTo
	}
}

func (k *checker) checkPriceOverrides(path string, overrides []PriceOverride) {
	from, until := make([]time.Time, len(overrides)), make([]time.Time, len(overrides))
	priced := func(o PriceOverride) bool { return o.Price != "" || len(o.Tiers) > 0 }
	byCondition := map[string][]int{} // the overrides so far
	for i, o := range overrides {
		earlier := covering(byCondition, o.When)
		byCondition[o.When] = append(byCondition[o.When], i)
		path := fmt.Sprintf("%s.overrides[%d]", path, i)
		k.checkPayerCondition(path+".when", o.When, nil)
		k.checkTiers(path, o.Price, o.Tiers)
		from[i], until[i] = k.checkHour(path+".from", o.From), k.checkHour(path+".until", o.Until)
		switch {
		case k.faultyBelow(path):
			continue
		case o.Included == nil && !priced(o):
			k.fault(path, "the override has no effect: set `included`, `price` or `tiers`")
		case o.Until != "" && !until[i].After(from[i]):
			k.fault(path+".until", "the override ends before it begins: use a time after %s", o.From)
		}
		for _, j := range earlier {
			above := overrides[j]
			covers := !from[j].After(from[i]) && (above.Until == "" || o.Until != "" && !until[j].Before(until[i]))
			if covers && (priced(above) && priced(o) || above.Included != nil && o.Included != nil) {
				k.fault(path, "overrides[%d] always matches first: move this override earlier in the list", j)
			}
		}
	}
}

// checkHour returns the time at which a price changes, or zero if there is none.
func (k *checker) checkHour(path, text string) time.Time {
	t, err := ParseTime(text, k.c.Usage.Location())
	if err != nil && text != "" {
		k.fault(path, "%v", err)
	} else if t.Minute()+t.Second()+t.Nanosecond() != 0 {
		k.fault(path, "usage is recorded by the hour in usage.timezone: use %s", t.Format("2006-01-02T15:00"))
	}
	return t
}
