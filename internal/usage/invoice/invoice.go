// Package invoice turns a month of usage into amounts.
//
// For each measure and policy, a payer's usage on a route goes to the first price that matches. A price numbers its units through the
// month, and each unit costs what its tier cost when it was used. Arithmetic is exact. Each line is rounded once, and totals are sums of lines.
package invoice

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
)

// Books are the fleet's books. *report.View implements it.
type Books interface {
	Query(context.Context, usage.Query) ([]usage.Sum, error)
	Coverage(from, to time.Time) report.Coverage
}

// Parse reads the parameters month and by, which asks for a trace by hour or day. The others choose payers.
func Parse(s report.Schema, params url.Values, now time.Time) (usage.Query, error) {
	q, err := s.Parse(params, now)
	_, byRoute := q.Where[usage.ByRoute]
	_, byPolicy := q.Where[usage.ByPolicy]
	q.By = slices.DeleteFunc(slices.Clone(q.By), func(name string) bool { return slices.Contains(s.By, name) })
	switch {
	case params.Has("from") || params.Has("to") || byRoute || byPolicy:
		err = report.Invalid("price tiers apply to a billing account's usage for a whole month: choose a month, " +
			"and filter only by the dimensions in usage.by")
	case err == nil && !slices.Contains([]string{"", usage.ByHour, usage.ByDay}, strings.Join(q.By, ",")):
		err = report.Invalid("an invoice can be broken down only by hour or by day")
	}
	return q, err
}

// scanner is books that answer a query of any size. *report.View implements it.
type scanner interface {
	Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error
}

// calculation makes one statement. It keeps no sums: its memory grows with the payers and their lines.
type calculation struct {
	*priceList
	plans
	Statement
	accounts map[usage.Payer]*account
	routes   []string
	numbers  map[routeItem]int   // the positions in routes
	lists    map[string][]string // sorted routes, by the bytes of their set; lines share them
	reading  time.Time           // The period that is being read begins here.
	touched  []*account          // those with pending quantities
}

// MakeWithPlans is Read and Bill. The statement has all invoices.
func MakeWithPlans(
	ctx context.Context, books Books, prices []config.Price, customers *subscription.List, s report.Schema, q usage.Query, now time.Time,
) (*Statement, error) {
	accounts, err := Read(ctx, books, prices, customers, s, q, now)
	if err != nil {
		return nil, err
	}
	return Collect(func(visit func(Invoice)) (*Statement, error) { return accounts.Bill(ctx, visit) })
}

// Accounts is the payers' priced usage, before it becomes invoices.
type Accounts struct{ calculation *calculation }

// Bill visits the invoices in order of payer and currency, and returns the rest of the statement. It forgets each account and
// its invoices as it goes, so it can be called only once. It stops when ctx ends.
func (a Accounts) Bill(ctx context.Context, visit func(Invoice)) (*Statement, error) {
	if err := a.calculation.bill(ctx, visit); err != nil {
		return nil, err
	}
	return new(a.calculation.Statement), nil // a copy lets the calculation go
}

// Read prices the usage for a query from Parse, at the prices of [config.Config.AllPrices]. It stops when ctx ends.
// Unless customers is nil, the payers of s must be customers.
func Read(
	ctx context.Context, books Books, prices []config.Price, customers *subscription.List, s report.Schema, q usage.Query, now time.Time,
) (Accounts, error) {
	dimensions := s.By
	if customers != nil {
		var err error
		if dimensions, err = Dimensions(s.By, prices); err != nil {
			return Accounts{}, err
		}
	}
	list, err := compile(ctx, prices, s, dimensions)
	if err != nil {
		return Accounts{}, err
	}
	c := &calculation{
		priceList: list,
		accounts:  map[usage.Payer]*account{},
		numbers:   map[routeItem]int{},
		lists:     map[string][]string{},
	}
	c.Statement = Statement{From: q.From, To: q.To, Closed: !now.Before(q.To), Invoices: []Invoice{}, Unpriced: []Unpriced{}}
	if customers != nil {
		c.subscribe(*customers, q)
	}
	cuts := list.cuts(q.From, q.To)
	policies := list.policies()
	for i := range len(cuts) - 1 {
		c.reading = cuts[i]
		for _, policy := range policies {
			part := usage.Query{
				From:  cuts[i],
				To:    cuts[i+1],
				By:    slices.Concat(dimensions, []string{usage.ByRoute}, q.By),
				Where: map[string]string{},
			}
			maps.Copy(part.Where, q.Where)
			if policy == allTokenRows {
				part.By = append(part.By, usage.ByPolicy)
			} else if policy != "" {
				part.Where[usage.ByPolicy] = policy
			}
			if err := c.read(ctx, books, part, policy, len(q.By) > 0); err != nil {
				return Accounts{}, err
			}
		}
		for _, a := range c.touched {
			if c.isDue(a, cuts[i+1]) {
				c.fill(a, cuts[i+1])
			}
		}
		c.touched = slices.DeleteFunc(c.touched, func(a *account) bool { return a.pendingFrom.IsZero() })
	}
	c.touched = nil
	c.Coverage = books.Coverage(q.From, q.To)
	return Accounts{c}, nil
}

// read gives the sums of one policy, in a period of constant prices, to the payers' accounts.
// Usage without a recorded plan is read again by day, if its customer's plan changes.
func (c *calculation) read(ctx context.Context, books Books, q usage.Query, policy string, traced bool) error {
	if c.Pooled {
		q.By = append(slices.Clip(q.By), usage.ByPlan)
	}
	var stored usage.Payer
	var a *account
	var plan usage.Plan
	var it item
	again := map[usage.Payer]bool{}
	byDay := false
	visit := func(s usage.Sum) {
		if policy == allTokenRows {
			if _, _, isTokens := usage.ParseTokenRow(s.Policy); !isTokens {
				return
			}
		}
		if a == nil || s.Payer != stored {
			stored = s.Payer
			var payer usage.Payer
			payer, plan = stored.CutPlan()
			if len(c.items) > 0 {
				it = c.itemOf(payer)
				payer = payer.Only(c.By)
			}
			a = c.accountOf(payer)
			if !traced && !byDay && c.needsDay(a, plan) {
				again[stored] = true
			}
		}
		if inThisPass := again[stored] == byDay; inThisPass {
			c.count(a, plan, policy, it, &s, traced)
		}
	}
	if err := scan(ctx, books, q, visit); err != nil || len(again) == 0 {
		return err
	}
	var names []string
	for payer := range again {
		names = append(names, payer.Get(subscription.Dimension))
	}
	byDay = true
	q.By = append(slices.Clip(q.By), usage.ByDay)
	q.Among = map[string][]string{subscription.Dimension: names}
	return scan(ctx, books, q, visit)
}

func scan(ctx context.Context, books Books, q usage.Query, visit func(usage.Sum)) error {
	if large, ok := books.(scanner); ok {
		return large.Scan(ctx, q, visit)
	}
	sums, err := books.Query(ctx, q)
	for _, s := range sums {
		visit(s)
	}
	return err
}

// maxUnpriced bounds the entries of Statement.Unpriced that name a payer. The rest are summed by route.
const maxUnpriced = 100_000

// bill visits the accounts' invoices, and writes their totals and unpriced usage into the statement.
func (c *calculation) bill(ctx context.Context, visit func(Invoice)) error {
	totals := Totals{}
	rest := make([]unclaimed, len(c.routes))
	for _, payer := range slices.Sorted(maps.Keys(c.accounts)) {
		if err := ctx.Err(); err != nil {
			return err
		}
		a := c.accounts[payer]
		delete(c.accounts, payer)
		names := maps.Collect(payer.All())
		if failure := c.chargeFees(a); failure != "" {
			c.Unpriced = append(c.Unpriced, Unpriced{Payer: names, Reason: "its fee is not billed: " + failure})
		}
		for _, in := range c.invoicesOf(a, names) {
			in.AddUp()
			totals.Add(&in)
			visit(in)
		}
		slices.SortFunc(a.plans, func(p, other *accountPlan) int { return strings.Compare(p.name, other.name) })
		for _, p := range a.plans {
			for route := range p.unclaimed {
				isCovered := p.unclaimed[route].metered == 0 && c.coversTheRest(p) // A fee doesn't cover tokens that are sold.
				p.unclaimed[route] = p.unclaimed[route].withoutMetered()
				if isCovered || p.claimed.Bit(route) == 1 {
					p.unclaimed[route] = unclaimed{tokens: p.unclaimed[route].tokens}
				}
			}
			if len(c.Unpriced) < maxUnpriced {
				c.listUnpriced(p.unclaimed, names, p.whyUnpriced(c.dimensions[len(c.By):]))
				continue
			}
			for route, u := range p.unclaimed {
				rest[route].merge(u)
			}
		}
	}
	c.listUnpriced(rest, map[string]string{}, "the sum of all further payers: filter by payer to see one")
	c.Totals = totals.Text()
	return nil
}

func (c *calculation) listUnpriced(byRoute []unclaimed, payer map[string]string, reason string) {
	start := len(c.Unpriced)
	for route, u := range byRoute {
		entry := Unpriced{Payer: payer, Route: c.routes[route], Requests: u.requests, Units: u.units, Reason: reason}
		if u.tokens != nil {
			entry.Tokens = u.tokens.byMeasure()
			entry.Requests += slices.Max(u.tokens.requests[:])
		}
		if entry.Requests > 0 {
			c.Unpriced = append(c.Unpriced, entry)
		}
	}
	slices.SortFunc(c.Unpriced[start:], func(a, b Unpriced) int { return strings.Compare(a.Route, b.Route) })
}
