package billing

import (
	"context"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
)

// draft is an open month's statement, with what closing it would store.
type draft struct {
	*invoice.Statement
	month     string
	prices    []config.Price
	header    header
	late      report.Coverage // of the late usage
	lateLines lateLines
}

// draft prices an open month, adds the late usage of closed months, and says what edits did to it.
// It visits the invoices instead of keeping them.
func (b *Biller) draft(ctx context.Context, c *catalog, m *basis, q usage.Query, closing bool, visit func(invoice.Invoice)) (*draft, error) {
	month := q.From.Format(monthLayout)
	schema := m.schema
	d := &draft{month: month, prices: m.terms().Prices, lateLines: lateLines{}}
	d.header = header{By: schema.By, Zone: schema.Zone.String(), Seen: map[string]usage.Counts{}}

	// After a change of usage.timezone, a month still begins where the closed one before it ended.
	if before := c.closingsOf(monthAfter(month, -1)); len(before) > 0 {
		var h header
		if c.read(ctx, before[0], &h, nil) == nil { // the search for late usage reports an error
			q.From = h.Statement.To.In(schema.Zone)
		}
	}
	view, err := b.Survey(ctx)
	if err != nil {
		return nil, err
	}
	if err := view.Check(ctx, q); err != nil {
		return nil, err
	}
	if closing { // before the sums, so that what arrives between the two makes the totals differ later
		if d.header.Seen[month], err = totalOf(ctx, view, q.From, q.To); err != nil {
			return nil, err
		}
	}
	if closing && m.plans != nil {
		if err := d.header.storePlans(ctx, month, billedPlans{Customers: m.plans}); err != nil {
			return nil, err
		}
	}
	watched := watchLosses(view, m, q)
	accounts, err := invoice.Read(ctx, watched, d.prices, m.plans, schema, q, time.Now())
	if err != nil {
		return nil, err
	}

	findings := slices.Concat(c.findings(month), b.doubtedCustomers(m, q), m.planFindings(q), watched.findings(), m.findings)
	if m.plans != nil {
		findings = append(findings, b.unsharedCustomers(ctx)...)
	}
	if closing {
		findings = append(findings, c.stalePrices(ctx, m.current, q)...)
	}
	late, err := b.addLate(ctx, c, view, d, q, closing)
	if err != nil {
		return nil, err
	}
	if err := d.bill(ctx, accounts, m, visit); err != nil {
		return nil, err
	}
	edits, err := m.review(ctx, view, q)
	if err != nil {
		return nil, err
	}
	d.Coverage = view.Coverage(q.From, q.To) // a store may have failed since Make
	d.addLateGaps()
	if len(d.Unreached) > 0 {
		clear(d.header.Seen)
	}
	b.tell(d.Statement, slices.Concat(findings, late, edits)...)
	return d, nil
}

// bill visits the invoices with their late lines and the customers' details, and sets the rest of the statement.
func (d *draft) bill(ctx context.Context, accounts invoice.Accounts, m *basis, visit func(invoice.Invoice)) (err error) {
	totals := invoice.Totals{}
	add, finish := d.lateLines.merge(func(in invoice.Invoice) {
		in.Details = m.customers.detailsOf(in.Payer[subscription.Dimension])
		totals.Add(&in)
		visit(in)
	})
	if d.Statement, err = accounts.Bill(ctx, add); err != nil {
		return err
	}
	finish()
	d.Totals = totals.Text()
	d.Month = d.month
	d.Seller = m.conf.Invoices.Seller
	d.Footer = m.conf.Invoices.Footer
	return nil
}

// findings returns what an open month must say about the closed ones.
func (c *catalog) findings(month string) (found []finding) {
	for _, err := range c.failures {
		found = append(found, wrongSum(kindClosing, "check weir status on that gateway, and try again when it responds",
			"the month may already be closed or have late usage: %v", err))
	}
	for _, f := range c.flaws() {
		switch {
		case f.hole && month < f.months[0]:
			found = append(found, wrongSum(kindClosing, f.fix, "the month may already be closed: %s", f.detail))
		case c.concernsLatest(f):
			found = append(found, notice(kindClosing, "%s: %s", f.detail, f.fix))
		}
	}
	return found
}

func totalOf(ctx context.Context, view Usage, from, to time.Time) (total usage.Counts, err error) {
	err = view.Scan(ctx, usage.Query{From: from, To: to}, func(s usage.Sum) { total.Add(s.Counts) })
	return total, err
}
