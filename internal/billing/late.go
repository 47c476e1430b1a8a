package billing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// lateMonths is how far back an invoice looks for late usage.
const lateMonths = 24

// invoiceKey identifies an invoice within its month.
type invoiceKey struct {
	payer    usage.Payer
	currency string
}

func (k invoiceKey) compare(o invoiceKey) int {
	return cmp.Or(cmp.Compare(k.payer, o.payer), cmp.Compare(k.currency, o.currency))
}

// meterKey identifies what one payer used at one price.
type meterKey struct {
	invoiceKey
	name string
}

// lineKey identifies the part of that which fell into one tier at one rate.
type lineKey struct {
	meterKey
	tier  int
	price string
}

func invoiceKeyOf(in *invoice.Invoice) invoiceKey {
	return invoiceKey{usage.NewPayer(in.Payer), in.Currency}
}

func keyOf(in *invoice.Invoice, l *invoice.Line) lineKey {
	return lineKey{meterKey{invoiceKeyOf(in), l.Name}, l.Tier, l.Price}
}

// balance is the quantities of a closed month that were used and not billed.
type balance map[lineKey]*invoice.Line

func (bal balance) add(in *invoice.Invoice, l *invoice.Line, sign int64) {
	key := keyOf(in, l)
	line := bal[key]
	if line == nil {
		line = new(*l)
		line.Quantity = 0
		bal[key] = line
	}
	line.Quantity += sign * l.Quantity
	if line.Quantity == 0 {
		delete(bal, key)
	}
}

// lateSearch finds the usage of closed months that no invoice has.
type lateSearch struct {
	*Biller
	catalog *catalog
	view    Usage
	draft   *draft
	closing bool // the draft will be stored
	where   map[string]string
	headers map[string]*header // by name

	findings []finding
}

// addLate adds late usage to the month after the last closed one. So only one draft shows it, and one closing bills it.
// If that month is passed over, the next that is closed takes it.
func (b *Biller) addLate(ctx context.Context, c *catalog, view Usage, d *draft, q usage.Query, closing bool) ([]finding, error) {
	months := c.months()
	if len(months) == 0 {
		return nil, nil
	}
	next := monthAfter(months[len(months)-1], 1)
	if d.month < next || d.month > next && !closing {
		return nil, nil
	}
	s := &lateSearch{
		Biller:  b,
		catalog: c,
		view:    view,
		draft:   d,
		closing: closing,
		where:   q.Where,
		headers: map[string]*header{},
	}
	if d.month > next {
		s.findings = append(s.findings, notice(kindClosing, "%s is still open", next))
	}
	oldest := monthAfter(d.month, -lateMonths)
	for _, month := range months {
		if month < oldest {
			continue
		}
		switch err := s.search(ctx, month); {
		case err == nil:
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !errors.As(err, new(report.Invalid)):
			s.findings = append(s.findings, wrongSum(kindLate, "check weir status, fix the cause, and try again",
				"cannot determine late usage for %s: %v", month, err))
		case !isDeleted(err) || month == months[len(months)-1]: // older months are expected to be deleted
			s.findings = append(s.findings, notice(kindLate, "late usage for %s can no longer be determined: %v", month, err))
		}
	}
	return s.findings, nil
}

// isDeleted reports whether a store refused because a month is past its retention. Between gateways, a refusal is only text.
func isDeleted(refusal error) bool { return strings.Contains(refusal.Error(), "usage.keep.days") }

func (s *lateSearch) header(ctx context.Context, e entry) (*header, error) {
	if s.headers[e.name] == nil {
		h := new(header)
		if err := s.catalog.read(ctx, e, h, nil); err != nil {
			return nil, err
		}
		s.headers[e.name] = h
	}
	return s.headers[e.name], nil
}

// search prices a closed month again, and takes away what was billed for it, then or since.
func (s *lateSearch) search(ctx context.Context, month string) error {
	closings := s.catalog.closingsOf(month)
	h, err := s.header(ctx, closings[0])
	if err != nil {
		return err
	}
	missing, err := s.findGaps(ctx, month, h)
	if err != nil {
		return err
	}
	total, err := totalOf(ctx, s.view, h.Statement.From, h.Statement.To)
	if err != nil {
		return err
	}
	latest, err := s.header(ctx, s.catalog.closings[len(s.catalog.closings)-1])
	if err != nil {
		return err
	}
	if seen, ok := latest.Seen[month]; ok && seen == total && !h.hadDaysToCome(latest) {
		s.draft.header.Seen[month] = total
		return nil
	}

	plans, err := s.plans(ctx, h, latest)
	if err != nil {
		return err
	}
	again, err := s.priceAgain(ctx, s.view, h, plans, usage.Query{Where: s.where})
	if errors.As(err, new(report.Invalid)) {
		return s.cannotPrice(ctx, month, total, err)
	}
	if err != nil {
		return err
	}
	open := balance{}
	for _, in := range again.Invoices {
		for _, l := range in.Lines {
			open.add(&in, l, 1)
		}
	}
	if err := s.subtractBilled(ctx, open, month); err != nil {
		return err
	}
	if short := s.settle(open, month, h); len(short) > 0 && !missing { // a gap says it better
		s.findings = append(s.findings, notice(kindShort,
			"the usage store shows less usage for %s than was billed, and no credit is issued: %s", month, some(short)))
	}
	if n := s.unpriced(again.Unpriced) - s.unpriced(h.Statement.Unpriced); n > 0 {
		s.findings = append(s.findings, notice(kindLate, "%s arrived late for %s, but that month's prices don't cover that usage",
			printable.Count(n, "request"), month))
	}
	s.draft.header.Seen[month] = total
	return nil
}

// cannotPrice tells of a month whose totals have changed, and which the store can no longer split as its prices need.
// Usage that is known to be unbilled makes the statement incomplete, until a month is closed with that gap.
func (s *lateSearch) cannotPrice(ctx context.Context, month string, total usage.Counts, refusal error) error {
	var billed usage.Counts
	known := false
	for _, e := range s.catalog.closings {
		if e.month < month {
			continue
		}
		h, err := s.header(ctx, e)
		if err != nil {
			return err
		}
		if seen, ok := h.Seen[month]; ok {
			billed = seen
			known = true
		}
	}
	s.draft.header.Seen[month] = total
	switch {
	case !known:
		s.findings = append(s.findings, notice(kindLate, "late usage for %s can no longer be determined: %v", month, refusal))
	case total.Requests > billed.Requests || total.Units > billed.Units:
		fix := "bill the late usage manually using weir usage --month " + month + ", and close this month with --allow-incomplete"
		s.findings = append(s.findings, wrongSum(kindLate, fix, "%s and %s arrived late for %s, and can't be priced: %v",
			printable.Count(max(total.Requests-billed.Requests, 0), "request"), printable.Count(max(total.Units-billed.Units, 0), "unit"),
			month, refusal))
	case total != billed:
		s.draft.header.Seen[month] = billed // what comes back is not late
		s.findings = append(s.findings, notice(kindShort, "the usage store shows less usage for %s than was billed, and no credit is issued", month))
	}
	return nil
}

func (s *lateSearch) unpriced(all []invoice.Unpriced) (requests int64) {
	for _, u := range all {
		if selects(usage.Query{Where: s.where}, u.Payer) {
			requests += u.Requests
		}
	}
	return requests
}

func (s *lateSearch) subtractBilled(ctx context.Context, open balance, month string) error {
	for _, e := range s.catalog.closings {
		if e.month < month {
			continue
		}
		h, err := s.header(ctx, e)
		if err != nil {
			return err
		}
		if e.month != month && !slices.Contains(h.Late, month) {
			continue
		}
		err = s.catalog.read(ctx, e, new(header), func(in invoice.Invoice) {
			for _, l := range in.Lines {
				if cmp.Or(l.Late, e.month) == month && selects(usage.Query{Where: s.where}, in.Payer) {
					open.add(&in, l, -1)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// settle turns a balance into late lines. Where a payer has no more at a price than was billed, nothing is given back,
// unless a change of plan is the reason.
// It describes what the store lacks of the billed quantities.
func (s *lateSearch) settle(open balance, month string, h *header) (short []string) {
	net := map[meterKey]int64{}
	for key, l := range open {
		net[key.meterKey] += l.Quantity
	}
	var late, moved int
	for _, key := range slices.SortedFunc(maps.Keys(open), compareLines) {
		l := open[key]
		changedPlan := l.Plan != "" && (l.Measure == config.FeeMeasure || net[key.meterKey] == 0)
		if net[key.meterKey] <= 0 && !changedPlan {
			if l.Quantity < 0 {
				short = append(short, fmt.Sprintf("%q is short by %d %s for %s", key.payer, -l.Quantity, l.Measure, key.name))
			}
			continue
		}
		l.Late = month
		l.From = h.Statement.From
		l.To = h.Statement.To
		s.draft.lateLines[key.invoiceKey] = append(s.draft.lateLines[key.invoiceKey], l)
		late++
		if l.Quantity < 0 && l.Measure != config.FeeMeasure {
			moved++
		}
	}
	if late > 0 {
		s.draft.header.Late = append(s.draft.header.Late, month)
		s.findings = append(s.findings, notice(kindLate,
			"plans changed or usage arrived after %s was closed: the difference is billed here at that month's prices", month))
		for _, g := range s.view.Coverage(h.Statement.From, h.Statement.To).Gaps {
			if g.Kind == "copied" {
				s.findings = append(s.findings, wrongSum(kindLate, cmp.Or(g.Fix, "move one copy of usage.db out of its data directory"),
					"late usage for %s may be counted twice: %s: %s", month, g.Gateway, g.Detail))
			}
		}
	}
	if moved > 0 {
		s.findings = append(s.findings, notice(kindLate,
			"%d late-usage lines for %s are negative: their quantity now falls into another tier or rate, where it is billed instead", moved, month))
	}
	return short
}

func compareLines(a, b lineKey) int {
	return cmp.Or(a.compare(b.invoiceKey), cmp.Compare(a.name, b.name), cmp.Compare(a.tier, b.tier), cmp.Compare(a.price, b.price))
}

// some joins the first few of a list.
func some(list []string) string {
	const most = 5
	return printable.List(list, most)
}

// lateLines is the late usage that each invoice gets.
type lateLines map[invoiceKey][]*invoice.Line

// merge returns add, which takes a month's invoices in order and passes them to visit with their late lines.
// Invoices that have only late lines are visited in their place, and the last of them by finish.
func (lines lateLines) merge(visit func(invoice.Invoice)) (add func(invoice.Invoice), finish func()) {
	keys := slices.SortedFunc(maps.Keys(lines), invoiceKey.compare)
	visitNext := func(own []*invoice.Line) {
		key := keys[0]
		keys = keys[1:]
		in := invoice.Invoice{Payer: maps.Collect(key.payer.All()), Currency: key.currency, Lines: append(own, lines[key]...)}
		in.AddUp()
		visit(in)
	}
	add = func(in invoice.Invoice) {
		for len(keys) > 0 {
			switch order := keys[0].compare(invoiceKeyOf(&in)); {
			case order < 0:
				visitNext(nil)
			case order == 0:
				visitNext(in.Lines)
				return
			default:
				visit(in)
				return
			}
		}
		visit(in)
	}
	finish = func() {
		for len(keys) > 0 {
			visitNext(nil)
		}
	}
	return add, finish
}
