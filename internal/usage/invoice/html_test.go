package invoice

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/usage/report"
)

func TestPage(t *testing.T) {
	at := time.Date(2026, 12, 3, 0, 0, 0, 0, time.UTC)
	l := ledger{request("<script>", "internal-route", at, 1234567), request("other", "x", at, 1)}
	s := l.invoice(t, []config.Price{{Name: "calls", Measure: "units", Currency: "EUR", Price: "2", Per: 1000}}, time.UTC, "2026-12", "")
	if _, err := s.HTML(); err == nil || !strings.Contains(err.Error(), "--where tenant=") {
		t.Errorf("two payers on a page: %v", err)
	}
	s.Invoices = s.Invoices[:1]
	s.Seller = "A & B"
	s.Gaps = []report.Gap{{Gateway: "gateway-1"}}
	check := func(want, unwanted []string) {
		t.Helper()
		page, err := s.HTML()
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range append(want, "&lt;script&gt;", "A &amp; B", "1\u202f234\u202f567", "2469.13 EUR", "2026-12-01 to 2026-12-31") {
			if !strings.Contains(string(page), text) {
				t.Errorf("%q is missing from %s", text, page)
			}
		}
		for _, text := range append(unwanted, "<script", "other", "gateway-1", "internal-route", "http") {
			if strings.Contains(string(page), text) {
				t.Errorf("%q is in %s", text, page)
			}
		}
	}
	check([]string{"This is a draft"}, nil)
	s.Invoices[0].Number = "2026-12-000001"
	s.Closing = &Closing{At: s.To, Note: "private", Prices: []config.Price{{When: `tenant == "other"`}}}
	check([]string{"Invoice 2026-12-000001", "2027-01-01"}, []string{"Draft", "is a draft", "private"})
}

func TestOneOfAUnitIsSingular(t *testing.T) {
	for plural, want := range map[string]string{
		"units": "unit", "days": "day", "successes": "success", "bytes_out": "byte_out", "queries": "query",
		"searches": "search", "GB": "GB", "ms": "ms", "": "",
	} {
		if got := Noun(1, plural); got != want {
			t.Errorf("one of %q: got %q, want %q", plural, got, want)
		}
		if got := Noun(2, plural); got != plural {
			t.Errorf("two of %q: got %q", plural, got)
		}
	}
}
