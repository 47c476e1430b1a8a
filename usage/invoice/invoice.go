// Package invoice turns a month of usage into amounts.
//
// For each measure and policy, a payer's usage on a route goes to the first price that matches. A price numbers its units through the
// month, and each unit costs what its tier cost when it was used. Arithmetic is exact. Each line is rounded once, and totals are sums of lines.
package invoice

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/usage"
	"weir/usage/report"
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
		err = report.Invalid("tiers count a payer's whole month: choose a month, and filter only by the dimensions of usage.by")
	case err == nil && !slices.Contains([]string{"", usage.ByHour, usage.ByDay}, strings.Join(q.By, ",")):
		err = report.Invalid("an invoice is traced by hour or by day")
	}
	return q, err
}

// entry is a sum within one period of constant prices.
type entry struct {
	usage.Sum
	period int
}

// calculation makes one statement.
type calculation struct {
	*priceList
	Statement
	periods []time.Time // their starts, and the end of the last
}

// Make returns the invoices for a query from Parse.
func Make(ctx context.Context, books Books, prices []config.Price, s report.Schema, q usage.Query, now time.Time) (*Statement, error) {
	list, err := compile(prices, s)
	if err != nil {
		return nil, err
	}
	c := &calculation{list, Statement{From: q.From, To: q.To, Closed: !now.Before(q.To),
		Invoices: []Invoice{}, Totals: map[string]string{}, Unpriced: []Unpriced{}}, list.cuts(q.From, q.To)}
	entries, err := c.read(ctx, books, q)
	if err != nil {
		return nil, err
	}
	for _, payer := range slices.Sorted(maps.Keys(entries)) {
		c.bill(payer, entries[payer])
	}
	c.Coverage = books.Coverage(q.From, q.To)
	return &c.Statement, nil
}

// maxEntries bounds the memory of a calculation.
const maxEntries = 5 * report.MaxRows

// read returns each payer's totals, and its sums at the policies that have a price.
func (c *calculation) read(ctx context.Context, books Books, q usage.Query) (map[usage.Payer][]entry, error) {
	policies := map[string]bool{"": true}
	for _, p := range c.prices {
		policies[p.Policy] = true
	}
	entries, n := map[usage.Payer][]entry{}, 0
	for policy := range policies {
		part := usage.Query{By: append([]string{usage.ByPayer, usage.ByRoute}, q.By...), Where: maps.Clone(q.Where)}
		if policy != "" {
			part.Where[usage.ByPolicy] = policy
		}
		for i := range len(c.periods) - 1 {
			part.From, part.To = c.periods[i], c.periods[i+1]
			sums, err := books.Query(ctx, part)
			if err != nil {
				return nil, err
			}
			if n += len(sums); n > maxEntries {
				return nil, report.Invalid(fmt.Sprintf("the invoices rest on more than %d sums: filter by payer", maxEntries))
			}
			for _, s := range sums {
				s.Policy = policy
				entries[s.Payer] = append(entries[s.Payer], entry{s, i})
			}
		}
	}
	return entries, nil
}

// bill adds a payer's invoices and its unpriced usage to the statement.
func (c *calculation) bill(payer usage.Payer, entries []entry) {
	names, reason := maps.Collect(payer.All()), "no price matches"
	prices, err := c.of(payer)
	switch {
	case payer == "" && len(c.By) > 0:
		prices, reason = nil, "the requests name no payer"
	case slices.Contains(slices.Collect(maps.Values(names)), usage.Overflow):
		prices, reason = nil, "there were too many payers to tell apart"
	case err != nil:
		reason = err.Error()
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(a.period-b.period, a.Start.Compare(b.Start)) })

	// Give each entry to the first price of each measure.
	claimed := make([][]entry, len(prices))
	totals, priced := map[string]usage.Counts{}, map[string]bool{} // by route
	for _, e := range entries {
		var measures []string
		for i, p := range prices {
			if p.Policy == e.Policy && (len(p.Routes) == 0 || slices.Contains(p.Routes, e.Route)) && !slices.Contains(measures, p.Measure) {
				claimed[i], measures, priced[e.Route] = append(claimed[i], e), append(measures, p.Measure), true
			}
		}
		if e.Policy == "" {
			e.Add(totals[e.Route])
			totals[e.Route] = e.Counts
		}
	}
	for _, route := range slices.Sorted(maps.Keys(totals)) {
		if t := totals[route]; !priced[route] && t.Requests > 0 {
			c.Unpriced = append(c.Unpriced, Unpriced{names, route, t.Requests, t.Units, reason})
		}
	}

	invoices := map[string]Invoice{} // by currency
	for i, p := range prices {
		for _, l := range c.lines(&p, claimed[i]) {
			l.Amount = round(new(big.Rat).Mul(decimal(l.Price), big.NewRat(l.Quantity, l.Per)), p.Currency)
			in := invoices[p.Currency]
			invoices[p.Currency] = Invoice{names, p.Currency, append(in.Lines, l), add(in.Total, l.Amount, p.Currency)}
			c.Totals[p.Currency] = add(c.Totals[p.Currency], l.Amount, p.Currency)
		}
	}
	for _, currency := range slices.Sorted(maps.Keys(invoices)) {
		c.Invoices = append(c.Invoices, invoices[currency])
	}
}

// lines fills the tiers of a price with entries, which are in order of time.
func (c *calculation) lines(p *config.Price, entries []entry) (lines []*Line) {
	used, routes, last := int64(0), map[string]bool{}, new(Line)
	for _, e := range entries {
		routes[e.Route] = true
		end := used + min(quantity(e.Counts, p.Measure), math.MaxInt64-used)
		for i, tier := range c.tiers(p, c.periods[e.period]) {
			n := min(end, tier.UpTo) - used
			if n <= 0 {
				continue
			}
			if last.Tier != i || last.Price != tier.Price {
				last = &Line{Name: p.Name, Measure: p.Measure, Policy: p.Policy, Tier: i, From: c.periods[e.period], Price: tier.Price, Per: p.Per}
				lines = append(lines, last)
			}
			used, last.Quantity, last.To = used+n, last.Quantity+n, c.periods[e.period+1]
			if k := len(last.Trace) - 1; k >= 0 && last.Trace[k].Start.Equal(e.Start) {
				last.Trace[k].Quantity += n
			} else if !e.Start.IsZero() {
				last.Trace = append(last.Trace, Part{e.Start.In(c.Zone), n})
			}
		}
	}
	for _, l := range lines {
		l.Routes = slices.Sorted(maps.Keys(routes))
	}
	return lines
}
