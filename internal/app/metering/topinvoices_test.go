package metering

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/usage/invoice"
)

func largestInvoices(s *invoice.Statement, search string, limit int) api.TopInvoices {
	r := newRanking(search, limit)
	for _, in := range s.Invoices {
		r.add(in)
	}
	return r.top(s)
}

func TestRankingInBatchesEqualsOneSort(t *testing.T) {
	s := new(invoice.Statement)
	for i := range 5 * rankingBatch {
		s.Invoices = append(s.Invoices, invoice.Invoice{Number: fmt.Sprint(i), Total: fmt.Sprintf("%03d.00", i*7919%997)})
	}
	want := slices.Clone(s.Invoices)
	slices.SortStableFunc(want, func(a, b invoice.Invoice) int { return strings.Compare(b.Total, a.Total) })
	for _, limit := range []int{1, 100, rankingBatch + 1, len(want)} {
		top := largestInvoices(s, "", limit)
		sameNumber := func(a, b invoice.Invoice) bool { return a.Number == b.Number }
		if !slices.EqualFunc(top.Invoices, want[:limit], sameNumber) || top.Count != len(want) || top.Matches != len(want) {
			t.Errorf("the largest %d of %d invoices differ from those of one sort, or %d and %d were counted", limit, len(want), top.Count, top.Matches)
		}
	}
}

func TestLargestInvoices(t *testing.T) {
	s := &invoice.Statement{Invoices: []invoice.Invoice{
		{Number: "2026-12-000001", Payer: map[string]string{"customer": "Acme"}, Total: "9.00"},
		{Number: "2026-12-000002", Payer: map[string]string{"customer": "bolt"}, Total: "10.00"},
		{Number: "2026-12-000003", Total: "100.00"},
	}}
	for search, want := range map[string]string{
		"":       "3 of 3: 100.00 10.00",
		"aCM":    "1 of 3: 9.00",
		"000002": "1 of 3: 10.00",
		"nobody": "0 of 3:",
	} {
		top := largestInvoices(s, search, 2)
		got := fmt.Sprintf("%d of %d:", top.Matches, top.Count)
		for _, in := range top.Invoices {
			got += " " + in.Total
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", search, got, want)
		}
	}
}

func TestTheSearchedCustomerIsNotCutOff(t *testing.T) {
	s := &invoice.Statement{Invoices: []invoice.Invoice{
		{Payer: map[string]string{"customer": "acme-2"}, Total: "10.00"},
		{Payer: map[string]string{"customer": "Acme"}, Total: "9.00"},
	}}
	if got := largestInvoices(s, "acme", 1).Invoices[0].Payer["customer"]; got != "Acme" {
		t.Errorf("a search for acme lists %s first", got)
	}
}
