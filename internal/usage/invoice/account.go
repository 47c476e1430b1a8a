package invoice

import (
	"errors"
	"maps"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/subscription"
)

// account is what one payer has used so far in a calculation. Routes are numbered by the calculation.
type account struct {
	payer       usage.Payer
	plans       []*accountPlan
	meters      []*meter
	pendingFrom time.Time // It is zero unless some meter has pending quantities.

	periods  []customer.Period     // They are nil if the payer has no plan in this month.
	schedule subscription.Schedule // See calculation.scheduleOf.
	shares   bool                  // Its plans share their allowances. They don't while all of its month is from an older release.
}

// accountPlan is a payer's usage under one plan, or under none.
type accountPlan struct {
	*tariff
	name      string
	failure   string      // It says why the payer gets no prices at all.
	used      bool        // Some admitted request has recorded this plan as the customer's own.
	byDefault bool        // Some usage has it as a route's default plan.
	claimed   big.Int     // the set of routes on which some price took something other than tokens
	unclaimed []unclaimed // by route: the totals that no price took
}

// meter returns the account's meter for a price.
func (a *account) meter(r *rate) *meter {
	for _, m := range a.meters {
		if m.price.position == r.position {
			return m
		}
	}
	m := &meter{price: r}
	a.meters = append(a.meters, m)
	return m
}

type unclaimed struct {
	requests, units int64
	metered         int64           // These requests have rows of tokens, which show what is unpriced of them.
	tokens          *unpricedTokens // It is nil if there are none.
}

func (u *unclaimed) add(requests, units int64) {
	u.requests += requests
	u.units = cappedSum(u.units, units)
}

func (u *unclaimed) addTokens(kind usage.TokenKind, requests, tokens int64) {
	if u.tokens == nil {
		u.tokens = new(unpricedTokens)
	}
	u.tokens.add(kind, requests, tokens)
}

// withoutMetered returns u without the requests that have rows of tokens. The units of the others can't be told apart then.
func (u *unclaimed) withoutMetered() unclaimed {
	if u.metered == 0 {
		return *u
	}
	return unclaimed{requests: max(0, u.requests-u.metered), tokens: u.tokens}
}

func (u *unclaimed) merge(other unclaimed) {
	u.add(other.requests, other.units)
	if other.tokens == nil {
		return
	}
	for kind, n := range other.tokens.counts {
		u.addTokens(usage.TokenKind(kind), other.tokens.requests[kind], n)
	}
}

// unclaimedOn returns what no price took on a route.
func (p *accountPlan) unclaimedOn(route int) *unclaimed {
	if missing := route + 1 - len(p.unclaimed); missing > 0 {
		p.unclaimed = append(p.unclaimed, make([]unclaimed, missing)...)
	}
	return &p.unclaimed[route]
}

// cappedSum adds quantities. A cost may come from a client, and must not wrap around.
func cappedSum(a, b int64) int64 { return a + min(b, math.MaxInt64-a) }

// meter numbers the units of one payer at one price.
type meter struct {
	price   *rate
	routes  big.Int // a set
	pending []Part  // of the current period; one without a Start, unless there is a trace
	used    int64
	lines   []*Line
}

func (c *calculation) accountOf(payer usage.Payer) *account {
	a := c.accounts[payer]
	if a == nil {
		a = &account{payer: payer}
		c.accounts[payer] = a
	}
	return a
}

// under returns the part of an account that is under a plan, which may be "". It adds that part if necessary.
func (c *calculation) under(a *account, plan string) *accountPlan {
	for _, p := range a.plans {
		if p.name == plan {
			return p
		}
	}
	p := &accountPlan{name: plan}
	a.plans = append(a.plans, p)
	var err error
	switch {
	case a.payer == "" && len(c.By) > 0:
		err = errors.New("the requests name no payer")
	case slices.ContainsFunc(c.By, func(name string) bool { return a.payer.Get(name) == usage.Overflow }):
		err = errors.New("there were too many payers to tell apart")
	default:
		p.tariff, err = c.tariffOf(a.payer, plan)
	}
	if err != nil {
		p.failure = err.Error()
		p.tariff = &tariff{claims: map[label][]*rate{}}
	}
	return p
}

// whyUnpriced says why no price took some usage.
func (p *accountPlan) whyUnpriced(itemDimensions []string) string {
	switch {
	case p.failure != "":
		return p.failure
	case p.name == "":
		return "no price matches"
	case p.fee == nil:
		return "the prices of the plan " + p.name + " are not known"
	}
	return "the plan " + p.name + " has no price for this " + strings.Join(append([]string{"route"}, itemDimensions...), " and ")
}

// count gives a sum to the first price of each measure.
func (c *calculation) count(a *account, plan usage.Plan, policy string, it item, s *usage.Sum, traced bool) {
	route, known := c.numbers[routeItem{s.Route, it}]
	if !known {
		route = len(c.routes)
		c.numbers[routeItem{s.Route, it}] = route
		c.routes = append(c.routes, s.Route)
	}
	p := c.planFor(a, plan, s)
	var claims []*rate
	if policy == allTokenRows {
		claims = c.claimTokens(p, route, it, s)
	} else {
		claims = p.claim(label{route, policy}, s.Route, it)
	}
	if len(claims) == 0 && policy == "" {
		p.unclaimedOn(route).add(s.Requests, s.Units)
	}
	var start time.Time
	if traced {
		start = s.Start
	}
	for _, r := range claims {
		m := a.meter(r)
		m.add(start, quantity(s.Counts, r.Measure))
		m.routes.SetBit(&m.routes, route, 1)
		if policy != allTokenRows {
			p.claimed.SetBit(&p.claimed, route, 1)
		}
	}
	if a.pendingFrom.IsZero() {
		a.pendingFrom = c.reading
		c.touched = append(c.touched, a)
	}
}

// claimTokens returns the price that takes a row of tokens, if there is one and the tokens are not prepaid.
func (c *calculation) claimTokens(p *accountPlan, route int, it item, s *usage.Sum) []*rate {
	if !c.sellsTokens(p.name) {
		return nil
	}
	kind, prepaid, _ := usage.ParseTokenRow(s.Policy)
	if kind == usage.InputTokens { // Each call has exactly one such row.
		p.unclaimedOn(route).metered += s.Requests
	}
	if prepaid || s.Units == 0 {
		return nil
	}
	if r := p.tokenRate(kind, s.Route, it); r != nil {
		return []*rate{r}
	}
	p.unclaimedOn(route).addTokens(kind, s.Requests, s.Units)
	return nil
}

// add keeps the pending quantities in order of time.
func (m *meter) add(start time.Time, n int64) {
	at, found := slices.BinarySearchFunc(m.pending, start, func(p Part, t time.Time) int { return p.Start.Compare(t) })
	if !found {
		m.pending = slices.Insert(m.pending, at, Part{Start: start})
	}
	m.pending[at].Quantity = cappedSum(m.pending[at].Quantity, n)
}

// fill moves the pending quantities into the tiers that held between from and to. Their numbers follow counted.
func (m *meter) fill(tiers []config.Tier, counted int64, from, to time.Time, zone *time.Location) {
	for _, part := range m.pending {
		end := cappedSum(counted, part.Quantity)
		for i, tier := range tiers {
			n := min(end, tier.UpTo) - counted
			if n <= 0 {
				continue
			}
			counted += n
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
	l.Unit = p.Unit
	if l.Unit == "" && p.CountsTokens() {
		l.Unit = "tokens"
	}
	m.lines = append(m.lines, l)
	return l
}

// invoicesOf returns an account's invoices without their amounts, sorted by currency.
func (c *calculation) invoicesOf(a *account, payer map[string]string) []Invoice {
	byCurrency := map[string][]*Line{}
	slices.SortFunc(a.meters, func(m, other *meter) int { return m.price.position - other.price.position })
	for _, m := range a.meters {
		if len(m.lines) == 0 {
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
		list = slices.Clip(slices.Compact(list))
		c.lists[key] = list
	}
	return list
}
