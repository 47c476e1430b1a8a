package invoice

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"weir/usage/report"
)

// Statement is a month's invoices, and the body of GET /api/v1/invoice. Amounts are decimal text.
type Statement struct {
	From     time.Time         `json:"from"`
	To       time.Time         `json:"to"`
	Closed   bool              `json:"closed"` // the month is over
	Invoices []Invoice         `json:"invoices"`
	Totals   map[string]string `json:"totals"` // by currency
	Unpriced []Unpriced        `json:"unpriced"`
	report.Coverage
}

// Invoice is what one payer owes in one currency.
type Invoice struct {
	Payer    map[string]string `json:"payer"`
	Currency string            `json:"currency"`
	Lines    []*Line           `json:"lines"`
	Total    string            `json:"total"`
}

// Line is the quantity that fell into one tier while its price stayed the same.
type Line struct {
	Name     string    `json:"name"`
	Measure  string    `json:"measure"`
	Policy   string    `json:"policy,omitempty"`
	Routes   []string  `json:"routes"` // those that the price counted in the month
	Tier     int       `json:"tier"`   // 0: included
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	Quantity int64     `json:"quantity"`
	Price    string    `json:"price"`
	Per      int64     `json:"per"`
	Amount   string    `json:"amount"`
	Trace    []Part    `json:"trace,omitempty"`
}

// Part is what an hour or a day adds to a line.
type Part struct {
	Start    time.Time `json:"start"`
	Quantity int64     `json:"quantity"`
}

// Unpriced is usage that is on no invoice.
type Unpriced struct {
	Payer    map[string]string `json:"payer"`
	Route    string            `json:"route"`
	Requests int64             `json:"requests"`
	Units    int64             `json:"units"`
	Reason   string            `json:"reason"`
}

// Table returns the lines, each followed by its trace. Only lines have an amount, so that column adds up.
func (s *Statement) Table() report.Table { return s.table(false) }

// TableWithTotals is Table with a row for each invoice's total.
func (s *Statement) TableWithTotals() report.Table { return s.table(true) }

func (s *Statement) table(totals bool) report.Table {
	all := map[string]string{}
	for _, in := range s.Invoices {
		maps.Copy(all, in.Payer)
	}
	dimensions := slices.Sorted(maps.Keys(all))
	t := report.Table{slices.Concat(dimensions, []string{"name", "tier", "from", "to", "quantity", "measure", "price", "per", "amount", "currency"})}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	for _, in := range s.Invoices {
		var payer []string
		for _, name := range dimensions {
			payer = append(payer, in.Payer[name])
		}
		row := func(cells ...string) { t = append(t, slices.Concat(payer, cells)) }
		for _, l := range in.Lines {
			tier := "included"
			if l.Tier > 0 {
				tier = strconv.Itoa(l.Tier)
			}
			row(l.Name, tier, moment(l.From), moment(l.To), number(l.Quantity), l.Measure, l.Price, number(l.Per), l.Amount, in.Currency)
			for _, p := range l.Trace {
				row(l.Name, "trace", p.Start.Format(time.RFC3339), "", number(p.Quantity), l.Measure, "", "", "", "")
			}
		}
		if totals {
			row("total", "", "", "", "", "", "", "", in.Total, in.Currency)
		}
	}
	return t
}

func moment(t time.Time) string {
	if t.Hour() == 0 {
		return t.Format(time.DateOnly)
	}
	return t.Format(time.RFC3339)
}
