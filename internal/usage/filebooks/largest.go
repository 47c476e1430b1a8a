package filebooks

import (
	"context"
	"time"

	"weir/internal/files/store"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

// LargestPayers returns the admitted requests of the n payers that had most in the days that begin in a range, by their digests.
// It holds one day and 2n payers in memory, so among more than that it can miss a payer that was small on every day.
func (b *Books) LargestPayers(ctx context.Context, from, to time.Time, n int) (map[uint64]int64, error) {
	var all []books.Period
	err := b.file.View(func(tx *store.Tx) error {
		all = periods(tx, merged, recent)
		return nil
	})
	if err != nil {
		return nil, err
	}
	requests := map[uint64]int64{}
	for _, p := range all {
		if !p.IsDay() || p.Start < from.Unix() || p.Start >= to.Unix() {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		sums := books.Sums{}
		r := newReader(&usage.Query{By: []string{usage.ByPayer}})
		if err := b.file.View(func(tx *store.Tx) error { return r.read(tx, p, except(nil), sums) }); err != nil {
			return nil, err
		}
		for key, counts := range sums {
			requests[key.Payer.Digest()] += counts.Requests
		}
		books.KeepLargest(requests, 2*n)
	}
	books.KeepLargest(requests, n)
	return requests, nil
}
