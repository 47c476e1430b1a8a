package metering

import (
	"cmp"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/usage/invoice"
)

func (m *Metering) topInvoices(c *api.Call, q api.TopInvoicesQuery) (api.TopInvoices, error) {
	r := newRanking(q.Search, q.Limit.Int())
	s, err := m.biller.EachInvoice(c.Context(), url.Values{"month": {q.Month}}, r.add)
	if err != nil {
		return api.TopInvoices{}, api.ReportProblem(err)
	}
	return r.top(s), nil
}

// rankingBatch is the fewest invoices that a ranking collects before it drops the smaller ones.
const rankingBatch = 1000

// ranking keeps the largest invoices that match a search.
type ranking struct {
	search string // in lower case
	limit  int

	count, matches int
	largest        []match
}

type match struct {
	invoice.Invoice
	size float64 // the total, or infinity for the payer whose whole name was searched for
}

func newRanking(search string, limit int) *ranking {
	return &ranking{search: strings.ToLower(search), limit: limit}
}

func (r *ranking) add(in invoice.Invoice) {
	r.count++
	if !mentions(&in, r.search) {
		return
	}
	r.matches++
	size, _ := strconv.ParseFloat(in.Total, 64) // a total is always a decimal
	isSearched := func(name string) bool { return strings.EqualFold(name, r.search) }
	if r.search != "" && slices.ContainsFunc(slices.Collect(maps.Values(in.Payer)), isSearched) {
		size = math.Inf(1)
	}
	r.largest = append(r.largest, match{in, size})
	if len(r.largest)-r.limit >= max(r.limit, rankingBatch) {
		r.trim()
	}
}

// trim sorts the matches, and drops those beyond the limit. Of equal ones, the earlier stay.
func (r *ranking) trim() {
	slices.SortStableFunc(r.largest, func(a, b match) int { return cmp.Compare(b.size, a.size) })
	r.largest = r.largest[:min(r.limit, len(r.largest))]
}

// top sums up the statement whose invoices were added.
func (r *ranking) top(s *invoice.Statement) api.TopInvoices {
	top := api.TopInvoices{
		Month:    s.Month,
		Ended:    s.Closed,
		Totals:   s.Totals,
		Count:    r.count,
		Matches:  r.matches,
		Invoices: []invoice.Invoice{},
		Notices:  s.Notices,
		Coverage: s.Coverage,
	}
	if c := s.Closing; c != nil {
		top.Closing = &invoice.Closing{At: c.At, By: c.By, Note: c.Note}
	}
	for _, u := range s.Unpriced {
		top.Unpriced += u.Requests
	}
	r.trim()
	for _, m := range r.largest {
		top.Invoices = append(top.Invoices, m.Invoice)
	}
	return top
}

// mentions reports whether an invoice's payer or number contains a text in lower case.
func mentions(in *invoice.Invoice, text string) bool {
	for _, value := range in.Payer {
		if strings.Contains(strings.ToLower(value), text) {
			return true
		}
	}
	return strings.Contains(in.Number, text)
}
