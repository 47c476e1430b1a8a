package pgbooks

import (
	"context"
	"time"

	"weir/internal/remote/postgres"
)

const (
	markFolded   = `UPDATE weir_usage_periods SET folded = true WHERE NOT folded AND ` + isPeriod
	markDeleted  = `INSERT INTO weir_usage_deleted VALUES (to_timestamp($1::bigint)) ON CONFLICT DO NOTHING`
	deletePeriod = `WITH gone AS (DELETE FROM weir_usage_periods WHERE ` + isPeriod + ` RETURNING period_id),
		totals AS (DELETE FROM weir_usage_totals WHERE period_id = (TABLE gone))
		DELETE FROM weir_usage_sums WHERE period_id = (TABLE gone)`
	// Zones that are 24 hours apart share their periods, under dates that differ by one.
	deletePayers = `DELETE FROM weir_usage_payers WHERE last_day < (SELECT coalesce(min(day) - 1, 'infinity') FROM weir_usage_periods)`
)

// Fold implements usage.Books. It deletes one period in each transaction, so records get through meanwhile and an interrupted call loses no work.
// Then it adds any missing indexes.
func (b *Books) Fold(ctx context.Context, now time.Time) error {
	x, _, err := index(ctx, b.writer, time.Time{}, now)
	if err != nil {
		return err
	}
	for _, p := range x.Periods {
		statements := []postgres.Statement{forPeriod(markFolded, p.WholeDay()), forPeriod(deletePeriod, p)}
		if fold, expire := b.options.Due(p.Day, now); expire {
			statements = append(statements, sql(markDeleted, p.Day.End), sql(deletePayers))
		} else if !fold || p.IsDay() {
			continue
		}
		if err := write(ctx, b.writer, statements...); err != nil {
			return err
		}
	}
	return addIndexes(ctx, b.writer)
}
