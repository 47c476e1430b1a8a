package billing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// stored visits the invoices of a closed month that q selects, and returns the rest of the statement.
// It needs the usage store only for a trace.
func (b *Biller) stored(ctx context.Context, c *catalog, q usage.Query, visit func(invoice.Invoice)) (*invoice.Statement, error) {
	month := q.From.Format(monthLayout)
	closings := c.closingsOf(month)
	headers := make([]header, len(closings))
	totals := invoice.Totals{}
	var toTrace []invoice.Invoice
	for i, e := range closings {
		err := b.readClosed(ctx, c, e, q, &headers[i], func(in invoice.Invoice) {
			if !selects(q, in.Payer) {
				return
			}
			totals.Add(&in)
			if len(q.By) > 0 {
				toTrace = append(toTrace, in)
			} else {
				visit(in)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	h := &headers[0]
	for _, name := range slices.Sorted(maps.Keys(q.Where)) {
		if !slices.Contains(h.By, name) {
			return nil, report.Invalid(fmt.Sprintf("the invoices for %s cannot be filtered by %.64q: they are grouped by %v", month, name, h.By))
		}
	}
	s := h.Statement
	s.Closed = !time.Now().Before(s.To)
	if len(totals) == 0 {
		s.PayerColumns = h.By
	}
	s.Unpriced = slices.DeleteFunc(s.Unpriced, func(u invoice.Unpriced) bool { return !selects(q, u.Payer) })
	s.Totals = totals.Text()
	for _, f := range c.flaws() {
		if slices.Contains(f.months, month) {
			found := notice(kindClosing, "%s", f.detail)
			found.fix = f.fix
			found.wrongSum = len(closings) > 1
			b.tell(&s, found)
		}
	}
	if len(q.By) > 0 {
		if err := b.trace(ctx, &s, toTrace, h, q); err != nil {
			return nil, err
		}
		for _, in := range toTrace {
			visit(in)
		}
	}
	return &s, nil
}

// readClosed is catalog.read, but may skip what q doesn't select.
func (b *Biller) readClosed(ctx context.Context, c *catalog, e entry, q usage.Query, h *header, visit func(invoice.Invoice)) error {
	needsPlans := len(q.By) > 0
	if len(q.Where) == 0 || needsPlans {
		return c.read(ctx, e, h, visit)
	}
	x, err := b.indexes.of(ctx, c, e)
	if err != nil {
		return err
	}
	return x.read(ctx, q, h, visit)
}

func selects(q usage.Query, payer map[string]string) bool {
	for name, value := range q.Where {
		if payer[name] != value {
			return false
		}
	}
	return true
}

// priceAgain prices what the usage store has now of a closed month, as the month was priced when it was closed.
func (b *Biller) priceAgain(ctx context.Context, view Usage, h *header, plans billedPlans, q usage.Query) (*invoice.Statement, error) {
	schema := b.schema()
	if plans.Customers != nil && h.Zone != schema.Zone.String() {
		return nil, report.Invalid("the days on each plan in that month were counted in " + h.Zone + ", and usage.timezone has changed since then")
	}
	schema.By = h.By
	if zone, err := time.LoadLocation(h.Zone); err == nil {
		schema.Zone = zone
	}
	q.From = h.Statement.From.In(schema.Zone)
	q.To = h.Statement.To.In(schema.Zone)
	prices := slices.Concat(plans.Added, h.Statement.Closing.Prices)
	return invoice.MakeWithPlans(ctx, view, prices, plans.Customers, forStoredPrices(schema), q, time.Now())
}

// trace adds the hours or days to the lines whose usage is still what was billed.
func (b *Biller) trace(ctx context.Context, s *invoice.Statement, invoices []invoice.Invoice, h *header, q usage.Query) error {
	view, err := b.Survey(ctx)
	if err != nil {
		return err
	}
	plans, err := h.plansOf(ctx, s.Month)
	if err != nil {
		return err
	}
	again, err := b.priceAgain(ctx, view, h, plans, q)
	if err != nil {
		return err
	}
	type exactLine struct {
		lineKey
		from, quantity int64
	}
	traces := map[exactLine][]invoice.Part{}
	for _, in := range again.Invoices {
		for _, l := range in.Lines {
			traces[exactLine{keyOf(&in, l), l.From.Unix(), l.Quantity}] = l.Trace
		}
	}
	untraced := 0
	for _, in := range invoices {
		for _, l := range in.Lines {
			l.Trace = traces[exactLine{keyOf(&in, l), l.From.Unix(), l.Quantity}]
			if l.Trace == nil && l.Late == "" && l.Measure != config.FeeMeasure {
				untraced++
			}
		}
	}
	if untraced > 0 {
		b.tell(s, notice(kindLate, "%d invoice lines cannot be broken down by hour or day because their usage has changed since the month was closed", untraced))
	}
	return nil
}
