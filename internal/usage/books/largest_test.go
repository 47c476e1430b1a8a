package books_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// somePayers checks the two ways to read a few of many payers. Tenant n makes n requests on each of three days.
func somePayers(t *testing.T, b usage.Books) {
	month := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	payer := func(n int) usage.Payer { return usage.Payer(fmt.Sprint("tenant=", n)) }
	for day := range 3 {
		r := usage.Record{Gateway: "gw", Journal: "j", Number: uint64(day + 1), Minute: month.AddDate(0, 0, day-2)}
		for n := range 20 {
			r.Rows = append(r.Rows, usage.Row{Key: usage.Key{Payer: payer(n), Route: "api"}, Counts: usage.Counts{Requests: int64(n)}})
		}
		must(t, b.Take(t.Context(), []usage.Record{r}))
	}
	largest, err := b.(interface {
		LargestPayers(context.Context, time.Time, time.Time, int) (map[uint64]int64, error)
	}).LargestPayers(t.Context(), month.AddDate(-1, 0, 0), month, 2)
	if want := map[uint64]int64{payer(19).Digest(): 38, payer(18).Digest(): 36}; err != nil || !maps.Equal(largest, want) {
		t.Errorf("the largest payers: %v, %v", largest, err)
	}

	q := usage.Query{From: month, To: month.AddDate(0, 1, 0), By: []string{"tenant"}, Among: map[string][]string{"tenant": {"7", "3", `"`}}}
	sums, err := b.Query(t.Context(), q)
	if err != nil || len(sums) != 2 || sums[0].Requests+sums[1].Requests != 10 {
		t.Errorf("among two payers: %v, %v", sums, err)
	}
}

func TestKeepLargestCutsTies(t *testing.T) {
	counts := map[uint64]int64{1: 1, 2: 1, 3: 1, 4: 9, 5: 0}
	books.KeepLargest(counts, 2)
	if _, smallest := counts[5]; len(counts) != 2 || counts[4] != 9 || smallest {
		t.Error(counts)
	}
}
