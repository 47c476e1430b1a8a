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
	s, err := m.Invoices(c.Context(), url.Values{"month": {q.Month}})
	if err != nil {
		return api.TopInvoices{}, api.ReportProblem(err)
	}
	return largestInvoices(s, q.Search, q.Limit.Int()), nil
}

// largestInvoices sums up a statement, and lists the largest invoices that match a search.
func largestInvoices(s *invoice.Statement, search string, limit int) api.TopInvoices {
	top := api.TopInvoices{
		Month:    s.Month,
		Ended:    s.Closed,
		Totals:   s.Totals,
		Count:    len(s.Invoices),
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
	type match struct {
		*invoice.Invoice
		size float64 // the total, or infinity for the payer whose whole name was searched for
	}
	var matches []match
	search = strings.ToLower(search)
	isSearched := func(name string) bool { return strings.EqualFold(name, search) }
	for i := range s.Invoices {
		if in := &s.Invoices[i]; mentions(in, search) {
			size, _ := strconv.ParseFloat(in.Total, 64) // a total is always a decimal
			if search != "" && slices.ContainsFunc(slices.Collect(maps.Values(in.Payer)), isSearched) {
				size = math.Inf(1)
			}
			matches = append(matches, match{in, size})
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.size, a.size) })
	top.Matches = len(matches)
	for _, m := range matches[:min(limit, len(matches))] {
		top.Invoices = append(top.Invoices, *m.Invoice)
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
