package billing

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/invoice"
)

// countedHolder has one document, and counts how often it is read.
type countedHolder struct {
	holder
	content []byte
	reads   int
}

func (h *countedHolder) Document(context.Context, string) ([]byte, error) {
	h.reads++
	return h.content, nil
}

// addClosedMonth gives a catalog a month whose payers have one or two dimensions, invoices in two currencies, and unpriced usage.
func addClosedMonth(t *testing.T, c *catalog, month string, payers int) (entry, *countedHolder) {
	h := header{By: []string{"region", "tenant"}, Statement: invoice.Statement{Month: month, Unpriced: []invoice.Unpriced{}}}
	var invoices []invoice.Invoice
	for i := range payers {
		payer := map[string]string{"tenant": fmt.Sprint("t", i/2)}
		if i%2 == 0 {
			payer["region"] = fmt.Sprint("r", i%3)
		}
		routes := [][]string{{"a"}, {}, {"a", "b"}}[i/7%3]
		for _, currency := range []string{"EUR", "USD"}[:i%3] {
			lines := []*invoice.Line{{Routes: routes, Quantity: int64(i)}}
			invoices = append(invoices, invoice.Invoice{Payer: payer, Currency: currency, Lines: lines, Total: fmt.Sprint(i)})
		}
		if i%5 == 0 {
			h.Statement.Unpriced = append(h.Statement.Unpriced, invoice.Unpriced{Payer: payer, Requests: int64(i)})
		}
	}
	content, err := encode(t.Context(), h, invoices)
	if err != nil {
		t.Fatal(err)
	}
	kept := &countedHolder{content: content}
	c.add(closedName(month, c.nextNumber(), len(invoices), time.Unix(1, 0), content), kept)
	return c.closings[len(c.closings)-1], kept
}

func TestLookupEqualsReadingTheWholeMonth(t *testing.T) {
	c := &catalog{holders: map[string][]holder{}}
	e, kept := addClosedMonth(t, c, "2000-01", 200)
	b := &Biller{indexes: monthIndexes{building: make(turn, 1)}}
	read := func(where map[string]string) *invoice.Statement {
		q := usage.Query{From: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), Where: where}
		s, err := invoice.Collect(func(visit func(invoice.Invoice)) (*invoice.Statement, error) {
			return b.stored(t.Context(), c, q, visit)
		})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	whole := read(nil)
	filters := []map[string]string{{"region": ""}, {"region": "r1"}, {"tenant": ""}, {"tenant": "r1"}}
	for i := range 101 {
		tenant := fmt.Sprint("t", i)
		filters = append(filters, map[string]string{"tenant": tenant}, map[string]string{"tenant": tenant, "region": ""})
	}
	for _, where := range filters {
		q := usage.Query{Where: where}
		invoices := slices.DeleteFunc(slices.Clone(whole.Invoices), func(in invoice.Invoice) bool { return !selects(q, in.Payer) })
		unpriced := slices.DeleteFunc(slices.Clone(whole.Unpriced), func(u invoice.Unpriced) bool { return !selects(q, u.Payer) })
		s := read(where)
		got, _ := json.Marshal([]any{s.Invoices, s.Unpriced})
		want, _ := json.Marshal([]any{invoices, unpriced})
		if string(got) != string(want) {
			t.Fatalf("%v returned\n%s, want\n%s", where, got, want)
		}
	}
	if kept.reads != 2 {
		t.Errorf("the month was read %d times, want once in full and once for its index", kept.reads)
	}
	if n := len(b.indexes.find(e.name).candidates(map[string]string{"tenant": "t50", "region": ""})); n > 3 {
		t.Errorf("a lookup decodes %d batches, want at most 3", n)
	}
}

func TestLeastRecentlyUsedIndexIsDropped(t *testing.T) {
	all := monthIndexes{maxBytes: 20}
	for _, name := range []string{"a", "b", "c"} {
		all.keep(&monthIndex{name: name, size: 10})
	}
	all.find("a")
	all.keep(&monthIndex{name: "large", size: 100})
	for name, want := range map[string]bool{"a": true, "b": false, "c": true, "large": true} {
		if got := all.find(name) != nil; got != want {
			t.Errorf("the index %s is kept: %t, want %t", name, got, want)
		}
	}
}

func TestLateLinesAreMergedInOrder(t *testing.T) {
	line := func(quantity int64) []*invoice.Line { return []*invoice.Line{{Quantity: quantity, Price: "1", Per: 1}} }
	late := lateLines{}
	for _, name := range []string{"a", "b", "d", "e", "g"} {
		late[invoiceKey{usage.Payer("tenant=" + name), "EUR"}] = line(10)
	}
	var got []string
	add, finish := late.merge(func(in invoice.Invoice) {
		got = append(got, fmt.Sprint(slices.Collect(maps.Values(in.Payer))[0], " ", in.Total, " ", in.Currency))
	})
	for _, own := range [][2]string{{"b", "CHF"}, {"b", "EUR"}, {"c", "EUR"}, {"f", "EUR"}} {
		add(invoice.Invoice{Payer: map[string]string{"tenant": own[0]}, Currency: own[1], Lines: line(1), Total: "1.00"})
	}
	finish()
	want := []string{"a 10.00 EUR", "b 1.00 CHF", "b 11.00 EUR", "c 1.00 EUR", "d 10.00 EUR", "e 10.00 EUR", "f 1.00 EUR", "g 10.00 EUR"}
	if !slices.Equal(got, want) {
		t.Errorf("the invoices are %q, want %q", got, want)
	}
}
