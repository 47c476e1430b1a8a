package invoice

import (
	"cmp"
	"io"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"

	"weir/internal/config"
	"weir/internal/usage/report"
)

// Statement is a month's invoices, and the body of GET /api/v1/invoice. Amounts are decimal text.
type Statement struct {
	Month    string            `json:"month,omitempty" doc:"The billing month, such as 2026-12."`
	From     time.Time         `json:"from" doc:"The start of the period (inclusive)."`
	To       time.Time         `json:"to" doc:"The end of the period (exclusive)."`
	Closed   bool              `json:"closed" doc:"Whether the month is over. The invoices are final only if the 'closing' field is present."`
	Invoices []Invoice         `json:"invoices" doc:"One invoice for each billing account and currency."`
	Totals   map[string]string `json:"totals" doc:"The sum of all invoices in each currency, as decimal strings."`
	Unpriced []Unpriced        `json:"unpriced" doc:"The usage that is not on any invoice."`
	report.Coverage
	Notices []Notice `json:"notices,omitempty" doc:"Notices to review before you send the invoices. Unlike gaps, they don't mean that usage is missing."`
	Closing *Closing `json:"closing,omitempty" doc:"When and by whom the month was closed, and at what prices. Omitted while the invoices are drafts."`
	Seller  string   `json:"seller,omitempty" doc:"The seller's details, as printed on each invoice."`
	Footer  string   `json:"footer,omitempty" doc:"The text printed at the bottom of each invoice."`

	PayerColumns []string `json:"by,omitempty" doc:"The dimensions that identify a billing account. Present only if there are no invoices."`
}

// Notice is something that the sender of the invoices should know. Unlike a gap, it leaves the statement complete.
type Notice struct {
	Kind   string `json:"kind" doc:"The kind of notice: repriced, renamed, units, plan, late, short or closing."`
	Detail string `json:"detail" doc:"The text of the notice."`
}

// Closing says when a month's invoices became final, and which prices made them.
type Closing struct {
	At     time.Time      `json:"at" doc:"When the month was closed."`
	By     string         `json:"by,omitempty" doc:"The name of the admin token that closed the month."`
	Note   string         `json:"note,omitempty" doc:"The note given when the month was closed."`
	Prices []config.Price `json:"prices" doc:"The prices used to calculate the invoices."`
}

// Invoice is what one payer owes in one currency.
type Invoice struct {
	Number   string            `json:"number,omitempty" doc:"The invoice number. Omitted until the month is closed."`
	Payer    map[string]string `json:"payer" doc:"The dimension values that identify the billing account."`
	Currency string            `json:"currency" doc:"The ISO 4217 currency code, such as EUR."`
	Lines    []*Line           `json:"lines" doc:"The invoice's line items."`
	Total    string            `json:"total" doc:"The sum of the line items, as a decimal string."`
	Details  map[string]string `json:"details,omitempty" doc:"The customer's billing details, such as an address."`
	Due      string            `json:"due,omitempty" doc:"The payment due date. Omitted until the month is closed."`
}

// Line is the quantity that fell into one tier while its price stayed the same.
type Line struct {
	Name     string    `json:"name" doc:"The name of the price or fee."`
	Plan     string    `json:"plan,omitempty" doc:"The plan that the price or fee belongs to, if any."`
	Measure  string    `json:"measure" doc:"The unit of measure: units, requests, successes, bytes_in, bytes_out, input_tokens, cached_tokens, cache_write_tokens, output_tokens, or days for a monthly fee."`
	Unit     string    `json:"unit,omitempty" doc:"The name to show for the quantity's unit. If it is omitted, show the measure."`
	Policy   string    `json:"policy,omitempty" doc:"The policy whose usage is billed, if the price specifies one."`
	Routes   []string  `json:"routes" doc:"The routes whose usage was billed at this price during the month."`
	Tier     int       `json:"tier" doc:"The price tier, starting at 1. Tier 0 is the included allowance."`
	From     time.Time `json:"from" doc:"The start of the period (inclusive)."`
	To       time.Time `json:"to" doc:"The end of the period (exclusive)."`
	Quantity int64     `json:"quantity" doc:"The quantity billed, in the line item's unit of measure."`
	Price    string    `json:"price" doc:"The price for the quantity given in the 'per' field, as a decimal string."`
	Per      int64     `json:"per" doc:"The quantity that the price is quoted for. For a fee, this is the number of days in the month."`
	Amount   string    `json:"amount" doc:"The amount charged, as a decimal string rounded to the currency's minor unit."`
	Late     string    `json:"late,omitempty" doc:"The closed month that the usage belongs to. Present only for usage that is billed late."`
	Trace    []Part    `json:"trace,omitempty" doc:"The quantity broken down by hour or day. Present only with by=hour or by=day."`
}

// Part is what an hour or a day adds to a line.
type Part struct {
	Start    time.Time `json:"start" doc:"The start of the hour or day."`
	Quantity int64     `json:"quantity" doc:"The quantity used in the hour or day, in the line item's unit of measure."`
}

// Unpriced is usage that is on no invoice.
type Unpriced struct {
	Payer    map[string]string `json:"payer" doc:"The dimension values that identify the billing account."`
	Route    string            `json:"route" doc:"The route's name."`
	Requests int64             `json:"requests" doc:"The number of requests that were not billed."`
	Units    int64             `json:"units" doc:"The number of units that were not billed."`
	Tokens   map[string]int64  `json:"tokens,omitempty" doc:"The number of tokens that were not billed, by measure. The requests' other tokens may have been billed."`
	Reason   string            `json:"reason" doc:"Why the usage was not billed."`
}

// Table returns the lines, each followed by its trace. Only lines have an amount, so that column adds up.
func (s *Statement) Table() report.Table { return slices.Collect(s.rows(false)) }

// WriteCSV writes Table as CSV, without holding it in memory.
func (s *Statement) WriteCSV(w io.Writer) error { return report.WriteCSV(w, s.rows(false)) }

// TableWithTotals is Table with a row for each invoice's total.
func (s *Statement) TableWithTotals() report.Table { return slices.Collect(s.rows(true)) }

func (s *Statement) rows(totals bool) iter.Seq[[]string] {
	return func(yield func([]string) bool) { s.table(totals, yield) }
}

// table has the columns number and late only if some row needs them. Without totals it is an export, which also has
// the due date and the details, and a column for units if some line names one. With totals, a unit replaces its measure.
func (s *Statement) table(totals bool, yield func([]string) bool) {
	all := map[string]string{}
	anyLate, anyUnit := false, false
	for _, in := range s.Invoices {
		maps.Copy(all, in.Payer)
		anyLate = anyLate || slices.ContainsFunc(in.Lines, func(l *Line) bool { return l.Late != "" })
		anyUnit = anyUnit || slices.ContainsFunc(in.Lines, func(l *Line) bool { return l.Unit != "" })
	}
	dimensions := slices.Sorted(maps.Keys(all))
	if len(s.Invoices) == 0 {
		dimensions = slices.Sorted(slices.Values(s.PayerColumns))
	}
	stopped := false
	var extra extraColumns
	if !totals {
		extra = extraColumnsOf(s.Invoices)
	}
	extraCells := extra.header()
	row := func(payer []string, number, late, unit string, cells ...string) {
		cells = slices.Concat(payer, cells)
		if s.Closing != nil {
			cells = append(cells, number)
		}
		if anyLate {
			cells = append(cells, late)
		}
		if anyUnit && !totals {
			cells = append(cells, unit)
		}
		stopped = stopped || !yield(append(cells, extraCells...))
	}
	row(dimensions, "number", "late", "unit", "name", "tier", "from", "to", "quantity", "measure", "price", "per", "amount", "currency")
	text := func(n int64) string { return strconv.FormatInt(n, 10) }
	for _, in := range s.Invoices {
		if stopped {
			return
		}
		extraCells = extra.cells(&in)
		var payer []string
		for _, name := range dimensions {
			payer = append(payer, in.Payer[name])
		}
		for _, l := range in.Lines {
			tier := "included"
			if l.Tier > 0 {
				tier = strconv.Itoa(l.Tier)
			}
			unit, measure := cmp.Or(l.Unit, l.Measure), l.Measure
			if totals {
				measure = unit
			}
			row(payer, in.Number, l.Late, unit,
				l.Name, tier, moment(l.From), moment(l.To), text(l.Quantity), measure, l.Price, text(l.Per), l.Amount, in.Currency)
			for _, p := range l.Trace {
				row(payer, in.Number, "", unit, l.Name, "trace", p.Start.Format(time.RFC3339), "", text(p.Quantity), measure, "", "", "", "")
			}
		}
		if totals {
			row(payer, in.Number, "", "", "total", "", "", "", "", "", "", "", in.Total, in.Currency)
		}
	}
}

func moment(t time.Time) string {
	if t.Hour() == 0 {
		return t.Format(time.DateOnly)
	}
	return t.Format(time.RFC3339)
}
