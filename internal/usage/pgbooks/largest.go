package pgbooks

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"weir/internal/usage"
)

const readLargest = `SELECT dimensions::text, requests FROM (
		SELECT payer_id, sum(requests)::bigint AS requests FROM weir_usage_totals JOIN weir_usage_periods USING (period_id)
		WHERE is_day AND day_starts >= to_timestamp($1::bigint) AND day_starts < to_timestamp($2::bigint)
		GROUP BY 1 ORDER BY 2 DESC LIMIT $3::bigint
	) AS largest JOIN weir_usage_payers USING (payer_id)`

// LargestPayers returns the admitted requests of the n payers that had most in the days that begin in a range, by their digests.
// It opens a connection of its own, so that reports don't wait for it.
func (b *Books) LargestPayers(ctx context.Context, from, to time.Time, n int) (map[uint64]int64, error) {
	db := b.reader.Another()
	defer db.Close()
	if err := migrate(ctx, db); err != nil {
		return nil, err
	}
	rows, err := db.Exec(ctx, sql(settings), sql(readLargest, from.Unix(), to.Unix(), int64(n)))
	if err != nil {
		return nil, err
	}
	requests := make(map[uint64]int64, len(rows))
	for _, row := range rows {
		var dimensions map[string]string
		if err := json.Unmarshal(row[0], &dimensions); err != nil {
			return nil, fmt.Errorf("reading weir_usage_payers: %w", err)
		}
		requests[usage.NewPayer(dimensions).Digest()] += int64(row.Bigint(1))
	}
	return requests, nil
}
