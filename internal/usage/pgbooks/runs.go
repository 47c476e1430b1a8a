package pgbooks

import (
	"context"
	"encoding/json"

	"weir/internal/usage/books"
)

const (
	// The journals of an import that has not finished have no records, because some of their sums are missing.
	readHeld = `SELECT json_object_agg(journal, CASE WHEN i.part IS NULL THEN to_json(j) ELSE '{}' END) FROM weir_usage_journals j
		LEFT JOIN weir_usage_imports i ON i.history = '` + unfinished + `' AND i.part = j.journal`
	readHeldOf = readHeld + ` WHERE journal = ANY (ARRAY(SELECT json_array_elements_text($1::json)))`

	// Writers take turns, so changed rises in the order of commits. It follows the clock, so it also rises after a restore.
	writeRuns = `INSERT INTO weir_usage_runs AS stored
		SELECT key, value::jsonb,
			(SELECT greatest(max(changed) + 1, (extract(epoch FROM clock_timestamp()) * 1e6)::bigint) FROM weir_usage_runs)
		FROM json_each($1::json)
		ON CONFLICT (entry) DO UPDATE SET value = excluded.value, changed = excluded.changed
		WHERE (stored.value->>'version')::bigint < (excluded.value->>'version')::bigint`
	readRuns = `SELECT json_build_object('Entries', json_object_agg(entry, value), 'Cursor', coalesce(max(changed), $1::bigint),
			'Total', (SELECT count(*) FROM weir_usage_runs))
		FROM weir_usage_runs WHERE changed > $1::bigint`
)

// Held implements books.Inventory.
func (b *Books) Held(ctx context.Context, names ...string) (books.Journals, error) {
	held := books.Journals{}
	if err := migrate(ctx, b.writer); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return held, get(ctx, b.writer, &held, readHeld)
	}
	return held, get(ctx, b.writer, &held, readHeldOf, names)
}

// WriteRuns stores entries of the fleet's ledger of runs. Each is a JSON object, and replaces one with a lower "version".
func (b *Books) WriteRuns(ctx context.Context, entries map[string]json.RawMessage) error {
	if err := migrate(ctx, b.writer); err != nil {
		return err
	}
	return write(ctx, b.writer, sql(writeRuns, entries))
}

// Runs is the result of ReadRuns.
type Runs struct {
	Entries map[string]json.RawMessage
	Cursor  int64 // for the next call
	Total   int   // of all entries
}

// ReadRuns returns the entries that were written after a cursor. The first cursor is 0.
func (b *Books) ReadRuns(ctx context.Context, cursor int64) (runs Runs, err error) {
	if err := migrate(ctx, b.writer); err != nil {
		return runs, err
	}
	err = get(ctx, b.writer, &runs, readRuns, cursor)
	return runs, err
}
