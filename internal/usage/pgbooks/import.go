package pgbooks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"weir/internal/remote/postgres"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	readParts = `SELECT json_object_agg(part, true) FROM weir_usage_imports WHERE history = $1::text`
	addPart   = `INSERT INTO weir_usage_imports VALUES ($1::text, $2::text)` // the primary key refuses a repeat
	partRows  = 10_000                                                       // keeps transactions short; stored part names depend on it

	// While an import runs, each of its journals is a part of this history.
	unfinished     = "unfinished"
	markUnfinished = `INSERT INTO weir_usage_imports SELECT '` + unfinished + `', json_object_keys($1::json) ON CONFLICT DO NOTHING`
	markFinished   = `DELETE FROM weir_usage_imports WHERE history = '` + unfinished + `' AND part IN (SELECT json_object_keys($1::json))`
)

// errHeld ends the import of a history whose records the database has.
var errHeld = errors.New("the database already has these records")

// Import implements books.Importer. The records that a history holds identify it.
func (b *Books) Import(ctx context.Context, h books.History) error {
	if err := migrate(ctx, b.writer); err != nil {
		return err
	}
	records, _ := json.Marshal(h.Journals) // strings and numbers cannot fail
	job := importJob{Books: b, history: h, id: digest(records)}
	if err := get(ctx, b.writer, &job.done, readParts, job.id); err != nil {
		return err
	}
	switch err := job.journals(ctx); {
	case errors.Is(err, errHeld):
		return nil
	case err != nil:
		return err
	}
	for _, p := range h.Periods {
		if err := job.period(ctx, p); err != nil {
			return err
		}
	}
	return write(ctx, b.writer, sql(markFinished, h.Journals))
}

type importJob struct {
	*Books
	history books.History
	id      string
	done    map[string]bool // parts that earlier attempts have stored
}

// journals notes the history's records as taken. It refuses a history that overlaps the books, because sums cannot be split into records again.
func (job importJob) journals(ctx context.Context) error {
	const part = "journals"
	if job.done[part] {
		return nil
	}
	stored := books.Journals{}
	for name, j := range job.history.Journals {
		stored[name] = &books.Journal{Gateway: j.Gateway}
	}
	return job.changeJournals(ctx, stored, func() ([]postgres.Statement, error) {
		switch lacking := stored.Lacks(job.history.Journals); {
		case lacking == 0:
			return nil, errHeld
		case lacking < job.history.Journals.Size():
			return nil, books.ErrOverlap
		}
		stored.Merge(job.history.Journals)
		statements := []postgres.Statement{sql(addPart, job.id, part), sql(markUnfinished, job.history.Journals)}
		if end := job.history.DeletedBefore; end != 0 {
			statements = append(statements, sql(markDeleted, end))
		}
		return statements, nil
	})
}

// period stores a period's rows in parts, each named by the number of rows that are left after it.
func (job importJob) period(ctx context.Context, p books.Period) error {
	part := func(left int) string { return fmt.Sprint(p.Day.Start, p.Day.End, p.Start, p.End, left) }
	if job.done[part(0)] {
		return nil
	}
	sums, err := job.history.Read(p)
	if err != nil {
		return err
	}
	rows, left := sums.Rows(), len(sums)
	slices.SortFunc(rows, func(a, b usage.Row) int {
		return cmp.Or(cmp.Compare(a.Payer, b.Payer), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Policy, b.Policy))
	})
	for chunk := range slices.Chunk(rows, partRows) {
		if left -= len(chunk); job.done[part(left)] {
			continue
		}
		statements := append(job.add(chunk, p), sql(addPart, job.id, part(left)))
		if job.history.Folded[p.Day] {
			statements = append(statements, forPeriod(markFolded, p.WholeDay()))
		}
		if err := write(ctx, job.writer, statements...); err != nil {
			return err
		}
	}
	return nil
}
