package pgbooks

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"

	"weir/internal/remote/postgres"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	readJournals = `SELECT json_object_agg(journal, j) FROM weir_usage_journals j WHERE journal = ANY (ARRAY(SELECT json_object_keys($1::json)))`
	// If a journal has changed since it was read, the NULL undoes the transaction. A write that timed out can still commit in between.
	swapJournal = `INSERT INTO weir_usage_journals (journal, gateway, taken, ranges)
		SELECT $1::text, $2::text, CASE coalesce((SELECT taken FROM weir_usage_journals WHERE journal = $1), 'null')
			WHEN $3::json::jsonb THEN $4::json::jsonb END, $5::json::jsonb
		ON CONFLICT (journal) DO UPDATE SET taken = excluded.taken, ranges = excluded.ranges, taken_at = now()`
	notNullViolation = "23502"

	// Units stop here, as in usage.Counts. A client may choose its cost, and an overflow would block all later records.
	maxBigint = "9223372036854775807"

	// NOT EXISTS keeps the sequence from running out.
	addPeriod = `INSERT INTO weir_usage_periods (day_starts, day_ends, starts, ends, day) SELECT ` + periodValues + `, $5::text::date
		WHERE NOT EXISTS (SELECT FROM weir_usage_periods WHERE ` + isPeriod + `) ON CONFLICT DO NOTHING`
	addPayers = `INSERT INTO weir_usage_payers AS stored SELECT key::uuid, value::jsonb, $2::text::date FROM json_each($1::json)
		ON CONFLICT (payer_id) DO UPDATE SET last_day = excluded.last_day WHERE stored.last_day < excluded.last_day`
	addCounts = `DO UPDATE SET requests = s.requests + excluded.requests, refused = s.refused + excluded.refused, errors = s.errors + excluded.errors,
		units = least(s.units::numeric + excluded.units, ` + maxBigint + `), bytes_in = s.bytes_in + excluded.bytes_in, bytes_out = s.bytes_out + excluded.bytes_out,
		seconds = s.seconds + excluded.seconds`
	addSums = `WITH added AS (
			SELECT (SELECT period_id FROM weir_usage_periods WHERE ` + isPeriod + `) AS period_id,
				"Payer", "Requests", "Refused", "Errors", "Units", "BytesIn", "BytesOut", "Time" * 1e-9 AS seconds, "Route", "Policy"
			FROM json_to_recordset($5::json) AS ("Payer" uuid, "Route" text COLLATE "C", "Policy" text COLLATE "C",
				"Requests" bigint, "Refused" bigint, "Errors" bigint, "Units" bigint, "BytesIn" bigint, "BytesOut" bigint, "Time" bigint)
			ORDER BY "Payer", "Route", "Policy"
		), sums AS (
			INSERT INTO weir_usage_sums AS s TABLE added ON CONFLICT (period_id, payer_id, route, policy) ` + addCounts + `
		) INSERT INTO weir_usage_totals AS s
		SELECT period_id, "Payer", sum("Requests"), sum("Refused"), sum("Errors"), least(sum("Units"), ` + maxBigint + `), sum("BytesIn"), sum("BytesOut"), sum(seconds)
		FROM added WHERE "Policy" = '' GROUP BY 1, 2 ON CONFLICT (period_id, payer_id) ` + addCounts
)

// Take implements usage.Sink.
func (b *Books) Take(ctx context.Context, records []usage.Record) error {
	if err := migrate(ctx, b.writer); err != nil {
		return err
	}
	journals := books.JournalsOf(records)
	return b.changeJournals(ctx, journals, func() (statements []postgres.Statement, err error) {
		for hour, sums := range journals.Take(records, b.options.Location()) {
			statements = append(statements, b.add(sums.Rows(), hour.WholeDay(), hour)...)
		}
		return statements, nil
	})
}

// changeJournals fills journals from the database and calls change. It then stores them in one transaction with change's statements.
func (b *Books) changeJournals(ctx context.Context, journals books.Journals, change func() ([]postgres.Statement, error)) error {
	if err := get(ctx, b.writer, &journals, readJournals, journals); err != nil {
		return err
	}
	before := map[string][][2]uint64{}
	for name, j := range journals {
		before[name] = j.Taken
	}
	statements, err := change()
	if err != nil {
		return err
	}
	var swaps []postgres.Statement
	for name, j := range journals {
		swaps = append(swaps, sql(swapJournal, name, j.Gateway, before[name], j.Taken, j.Ranges))
	}
	err = write(ctx, b.writer, append(swaps, statements...)...)
	if postgres.Code(err) == notNullViolation {
		return errors.New("a concurrent write from the same journal committed first; the next attempt will skip those records")
	}
	return err
}

// add returns the statements that add rows to periods of one day. It overwrites each row's payer with the payer's ID.
func (b *Books) add(rows []usage.Row, periods ...books.Period) []postgres.Statement {
	ids, payers := map[usage.Payer]string{}, map[string]map[string]string{}
	for i, row := range rows {
		id, known := ids[row.Payer]
		if !known {
			id = digest([]byte(row.Payer))
			ids[row.Payer], payers[id] = id, maps.Collect(row.Payer.All())
		}
		rows[i].Payer = usage.Payer(id)
	}
	date := b.date(periods[0].Day)
	statements := []postgres.Statement{sql(addPayers, payers, date)}
	for _, p := range periods {
		statements = append(statements, forPeriod(addPeriod, p, date), forPeriod(addSums, p, rows))
	}
	return statements
}

// digest returns a hash that PostgreSQL reads as a uuid.
func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}
