package metering

import (
	"fmt"
	"testing"

	"weir/internal/usage/invoice"
)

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
