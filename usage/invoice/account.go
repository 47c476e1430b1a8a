package invoice

import (
	"maps"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/internal/billing/subscription"
	"weir/usage"
)

// account is what one payer has used so far in a calculation. Routes are numbered by the calculation.
type account struct {
	tariff    *tariff
	reason    string      // why usage is unpriced
	meters    []*meter    // for each price of the tariff; nil until it takes something
	priced    big.Int     // the set of routes on which some price took something
	unclaimed []unclaimed // by route: the totals that no price took

	schedule subscription.Schedule // nil: it has no plan in this month
	changing bool                  // the plan is not the same on all days
}

// meter returns the meter of the tariff's price i.
func (a *account) meter(i int) *meter {
	if a.meters[i] == nil {
		a.meters[i] = &meter{price: &a.tariff.prices[i], schedule: a.schedule}
	}
	return a.meters[i]
}

type unclaimed struct{ requests, units int64 }

func (u *unclaimed) add(requests, units int64) {
	u.requests += requests
	u.units = cappedSum(u.units, units)
}

// cappedSum adds quantities. A cost may come from a client, and must not wrap around.
func cappedSum(a, b int64) int64 { return a + min(b, math.MaxInt64-a) }

// meter numbers the units of one payer at one price.
type meter struct {
	price   *config.Price
	routes  big.Int // a set
	pending []Part  // of the current period; one without a Start, unless there is a trace
	used    int64
	lines   []*Line

	schedule  subscription.Schedule // the account's
	byDefault bool                  // it took usage under a route's default plan
}

func (c *calculation) accountOf(payer usage.Payer) *account {
	a := c.accounts[payer]
	if a != nil {
		return a
	}
	a = &account{reason: "no price matches"}
	c.accounts[payer] = a
	var err error
	switch {
	case payer == "" && len(c.By) > 0:
		a.reason = "the requests name no payer"
	case slices.ContainsFunc(c.By, func(name string) bool { return payer.Get(name) == usage.Overflow }):
		a.reason = "there were too many payers to tell apart"
	default:
		a.tariff, err = c.tariffOf(payer)
	}
	if err != nil {
		a.reason = err.Error()
	}
	if a.tariff != nil {
		a.meters = make([]*meter, len(a.tariff.prices))
	}
	return a
}

// count gives a sum to the first price of each measure.
func (c *calculation) count(a *account, policy string, s *usage.Sum, traced bool) {
	route, known := c.numbers[s.Route]
	if !known {
		route = len(c.routes)
		c.numbers[s.Route] = route
		c.routes = append(c.routes, s.Route)
	}
	var claims []int
	var plan string
	var byDefault bool
	if a.tariff != nil {
		plan, byDefault = c.planFor(a, s)
		claims = a.tariff.claim(label{route, policy, plan}, s.Route)
	}
	if len(claims) == 0 && policy == "" && !c.known[plan] { // a plan covers what it has no price for
		if missing := route + 1 - len(a.unclaimed); missing > 0 {
			a.unclaimed = append(a.unclaimed, make([]unclaimed, missing)...)
		}
		a.unclaimed[route].add(s.Requests, s.Units)
	}
	var start time.Time
	if traced {
		start = s.Start
	}
	for _, i := range claims {
		m := a.meter(i)
		m.byDefault = m.byDefault || byDefault
		if len(m.pending) == 0 {
			c.touched = append(c.touched, m)
		}
		m.add(start, quantity(s.Counts, m.price.Measure))
		m.routes.SetBit(&m.routes, route, 1)
		a.priced.SetBit(&a.priced, route, 1)
	}
}

// add keeps the pending quantities in order of time.
func (m *meter) add(start time.Time, n int64) {
	at, found := slices.BinarySearchFunc(m.pending, start, func(p Part, t time.Time) int { return p.Start.Compare(t) })
	if !found {
		m.pending = slices.Insert(m.pending, at, Part{Start: start})
	}
	m.pending[at].Quantity = cappedSum(m.pending[at].Quantity, n)
}

// fill moves the pending quantities into the tiers that held between from and to.
func (m *meter) fill(tiers []config.Tier, from, to time.Time, zone *time.Location) {
	for _, part := range m.pending {
		end := cappedSum(m.used, part.Quantity)
		for i, tier := range tiers {
			n := min(end, tier.UpTo) - m.used
			if n <= 0 {
				continue
			}
			m.used += n
			l := m.lineFor(i, tier.Price, from)
			l.Quantity += n
			l.To = to
			if k := len(l.Trace) - 1; k >= 0 && l.Trace[k].Start.Equal(part.Start) {
				l.Trace[k].Quantity += n
			} else if !part.Start.IsZero() {
				l.Trace = append(l.Trace, Part{part.Start.In(zone), n})
			}
		}
	}
	m.pending = m.pending[:0]
}

// lineFor returns the last line if it has this tier and price. Otherwise it begins a new one.
func (m *meter) lineFor(tier int, price string, from time.Time) *Line {
	if n := len(m.lines); n > 0 && m.lines[n-1].Tier == tier && m.lines[n-1].Price == price {
		return m.lines[n-1]
	}
	p := m.price
	l := &Line{Name: p.Name, Plan: p.Plan, Measure: p.Measure, Policy: p.Policy, Tier: tier, From: from, Price: price, Per: p.Per}
	m.lines = append(m.lines, l)
	return l
}

// invoicesOf returns an account's invoices without their amounts, sorted by currency.
func (c *calculation) invoicesOf(a *account, payer map[string]string) []Invoice {
	byCurrency := map[string][]*Line{}
	for _, m := range a.meters {
		if m == nil || len(m.lines) == 0 {
			continue
		}
		routes := c.routesIn(&m.routes)
		for _, l := range m.lines {
			l.Routes = routes
		}
		byCurrency[m.price.Currency] = append(byCurrency[m.price.Currency], m.lines...)
	}
	var invoices []Invoice
	for _, currency := range slices.Sorted(maps.Keys(byCurrency)) {
		invoices = append(invoices, Invoice{Payer: payer, Currency: currency, Lines: byCurrency[currency]})
	}
	return invoices
}

func (c *calculation) routesIn(set *big.Int) []string {
	key := string(set.Bytes())
	list := c.lists[key]
	if list == nil {
		list = []string{} // a fee has no routes
		for route := range set.BitLen() {
			if set.Bit(route) == 1 {
				list = append(list, c.routes[route])
			}
		}
		slices.SortFunc(list, strings.Compare)
		list = slices.Clip(list)
		c.lists[key] = list
	}
	return list
}
