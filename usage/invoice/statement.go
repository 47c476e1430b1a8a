package invoice

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"weir/config"
	"weir/usage/report"
)

// Statement is a month's invoices, and the body of GET /api/v1/invoice. Amounts are decimal text.
type Statement struct {
	Month    string            `json:"month,omitempty"`
	From     time.Time         `json:"from"`
	To       time.Time         `json:"to"`
	Closed   bool              `json:"closed"` // the month is over
	Invoices []Invoice         `json:"invoices"`
	Totals   map[string]string `json:"totals"` // by currency
	Unpriced []Unpriced        `json:"unpriced"`
	report.Coverage
	Notices []Notice `json:"notices,omitempty"`
	Closing *Closing `json:"closing,omitempty"` // nil: the invoices are drafts
	Seller  string   `json:"seller,omitempty"`
	Footer  string   `json:"footer,omitempty"`
}

// Notice is something that the sender of the invoices should know. Unlike a gap, it leaves the statement complete.
type Notice struct {
	Kind   string `json:"kind"` // repriced, renamed, units, plan, late, short or closing
	Detail string `json:"detail"`
}

// Closing says when a month's invoices became final, and which prices made them.
type Closing struct {
	At     time.Time      `json:"at"`
	By     string         `json:"by,omitempty"` // the name of the admin token
	Note   string         `json:"note,omitempty"`
	Prices []config.Price `json:"prices"`
}

// Invoice is what one payer owes in one currency.
type Invoice struct {
	Number   string            `json:"number,omitempty"` // once the month is closed
	Payer    map[string]string `json:"payer"`
	Currency string            `json:"currency"`
	Lines    []*Line           `json:"lines"`
	Total    string            `json:"total"`
	Details  map[string]string `json:"details,omitempty"` // the customer's, such as its address
	Due      string            `json:"due,omitempty"`     // a date, once the month is closed
}

// Line is the quantity that fell into one tier while its price stayed the same.
type Line struct {
	Name     string    `json:"name"`
	Plan     string    `json:"plan,omitempty"` // whose fee or price it is
	Measure  string    `json:"measure"`        // days: a fee, where Per is the days of the month
	Policy   string    `json:"policy,omitempty"`
	Routes   []string  `json:"routes"` // those that the price counted in the month
	Tier     int       `json:"tier"`   // 0: included
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	Quantity int64     `json:"quantity"`
	Price    string    `json:"price"`
	Per      int64     `json:"per"`
	Amount   string    `json:"amount"`
	Late     string    `json:"late,omitempty"` // the closed month that the usage belongs to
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

// table has the columns number and late only if some row needs them. Without totals it is an export, which also has
// the due date and the details.
func (s *Statement) table(totals bool) report.Table {
	all := map[string]string{}
	anyLate := false
	for _, in := range s.Invoices {
		maps.Copy(all, in.Payer)
		anyLate = anyLate || slices.ContainsFunc(in.Lines, func(l *Line) bool { return l.Late != "" })
	}
	dimensions := slices.Sorted(maps.Keys(all))
	var t report.Table
	var extra extraColumns
	if !totals {
		extra = extraColumnsOf(s.Invoices)
	}
	extraCells := extra.header()
	row := func(payer []string, number, late string, cells ...string) {
		cells = slices.Concat(payer, cells)
		if s.Closing != nil {
			cells = append(cells, number)
		}
		if anyLate {
			cells = append(cells, late)
		}
		t = append(t, append(cells, extraCells...))
	}
	row(dimensions, "number", "late", "name", "tier", "from", "to", "quantity", "measure", "price", "per", "amount", "currency")
	text := func(n int64) string { return strconv.FormatInt(n, 10) }
	for _, in := range s.Invoices {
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
			row(payer, in.Number, l.Late,
				l.Name, tier, moment(l.From), moment(l.To), text(l.Quantity), l.Measure, l.Price, text(l.Per), l.Amount, in.Currency)
			for _, p := range l.Trace {
				row(payer, in.Number, "", l.Name, "trace", p.Start.Format(time.RFC3339), "", text(p.Quantity), l.Measure, "", "", "", "")
			}
		}
		if totals {
			row(payer, in.Number, "", "total", "", "", "", "", "", "", "", in.Total, in.Currency)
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
