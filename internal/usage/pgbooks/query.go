package pgbooks

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"weir/internal/remote/postgres"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	// A row without an ID has the end of the newest deleted day.
	readIndex = `SELECT period_id::bigint, date_part('epoch', day_starts)::bigint, date_part('epoch', day_ends)::bigint,
			date_part('epoch', starts)::bigint, date_part('epoch', ends)::bigint, folded::int::bigint
		FROM weir_usage_periods WHERE day_ends > to_timestamp($1::bigint) AND day_starts < to_timestamp($2::bigint)
		UNION ALL SELECT 0, 0, date_part('epoch', max(day_ends))::bigint, 0, 0, 0 FROM weir_usage_deleted`
	// Summing before the join makes the join small. The summed time stops at the longest time.Duration.
	readSums = `SELECT period_id, (%s)::text COLLATE "C", route, policy, sum(requests)::bigint, sum(refused)::bigint, sum(errors)::bigint,
			least(sum(units), ` + maxBigint + `)::bigint, sum(bytes_in)::bigint, sum(bytes_out)::bigint, least(sum(seconds) * 1e9, ` + maxBigint + `)::bigint
		FROM (
			SELECT %s, sum(requests), sum(refused), sum(errors), sum(units), sum(bytes_in), sum(bytes_out), sum(seconds)
			FROM %s WHERE %s GROUP BY 1, 2, 3, 4
		) AS s (period_id, payer_id, route, policy, requests, refused, errors, units, bytes_in, bytes_out, seconds)
		LEFT JOIN weir_usage_payers USING (payer_id) GROUP BY 1, 2, 3, 4 LIMIT %d`

	// maxLookups is the most values of a dimension that are looked up in the index. For more, the server reads all payers anyway.
	maxLookups = 32
)

// index returns the periods of the days that overlap a range, and their IDs.
func index(ctx context.Context, db *postgres.DB, from, to time.Time) (books.Index, map[books.Period]int64, error) {
	x, ids := books.Index{Folded: map[books.Span]bool{}}, map[books.Period]int64{}
	if err := migrate(ctx, db); err != nil {
		return x, nil, err
	}
	rows, err := exec(ctx, db, sql(readIndex, from.Unix(), to.Unix()))
	for _, row := range rows {
		n := func(column int) int64 { return int64(row.Bigint(column)) }
		p := books.Period{Day: books.Span{Start: n(1), End: n(2)}, Span: books.Span{Start: n(3), End: n(4)}}
		if n(0) == 0 {
			x.DeletedBefore = p.Day.End
			continue
		}
		x.Periods, ids[p] = append(x.Periods, p), n(0)
		x.Folded[p.Day] = x.Folded[p.Day] || n(5) == 1
	}
	return x, ids, err
}

// plan returns the IDs of the periods that answer q, each with the Start of its sums.
func (b *Books) plan(ctx context.Context, q usage.Query) (map[int64]time.Time, error) {
	x, ids, err := index(ctx, b.reader, q.From, q.To)
	if err != nil {
		return nil, err
	}
	plan, err := x.Plan(q, b.options.Location())
	starts := map[int64]time.Time{}
	for start, periods := range plan {
		for _, p := range periods {
			starts[ids[p]] = start
		}
	}
	return starts, err
}

// Query implements usage.Books. It returns a *books.RangeError if no exact answer exists.
func (b *Books) Query(ctx context.Context, q usage.Query) (answer []usage.Sum, err error) {
	starts, err := b.plan(ctx, q)
	if err != nil || len(starts) == 0 {
		return nil, err
	}
	rows, err := b.reader.Exec(ctx, sql(settings), newSelection(q, starts, "true").sums())
	if err != nil {
		return nil, err
	}
	if _, err := b.plan(ctx, q); err != nil { // a gateway may have folded the periods meanwhile
		return nil, err
	}
	if len(rows) > books.MaxSums {
		return nil, books.ErrTooMany
	}
	lines := map[time.Time]books.Sums{}
	err = visitRows(rows, starts, func(s usage.Sum) {
		if lines[s.Start] == nil {
			lines[s.Start] = books.Sums{}
		}
		lines[s.Start].At(s.Key).Add(s.Counts)
	})
	for start, sums := range lines {
		answer = sums.AppendTo(answer, start)
	}
	return answer, err
}

// visitRows decodes the result of selection.sums.
func visitRows(rows []postgres.Row, starts map[int64]time.Time, visit func(usage.Sum)) error {
	payers := map[string]usage.Payer{}
	for _, row := range rows {
		stored := row[1]
		payer, known := payers[string(stored)]
		if !known {
			var err error
			if payer, err = decodePayer(stored); err != nil {
				return err
			}
			payers[string(stored)] = payer
		}
		sum := decodeSum(row, starts)
		sum.Payer = payer
		visit(sum)
	}
	return nil
}

func decodePayer(stored []byte) (usage.Payer, error) {
	var dimensions map[string]string
	if err := json.Unmarshal(stored, &dimensions); err != nil {
		return "", fmt.Errorf("reading weir_usage_payers: %w", err)
	}
	return usage.NewPayer(dimensions), nil
}

// decodeSum decodes all columns of a row but the payer's.
func decodeSum(row postgres.Row, starts map[int64]time.Time) usage.Sum {
	n := func(column int) int64 { return int64(row.Bigint(column)) }
	return usage.Sum{
		Key:   usage.Key{Route: string(row[2]), Policy: string(row[3])},
		Start: starts[n(0)],
		Counts: usage.Counts{
			Requests: n(4), Refused: n(5), Errors: n(6), Units: n(7), BytesIn: n(8), BytesOut: n(9), Time: time.Duration(n(10)),
		},
	}
}

// selection is a query as pieces of SQL. The names of dimensions and all values are arguments.
type selection struct {
	groups     string   // the period, payer, route and policy, or a constant in place of each
	dimensions []string // those that the query groups by, which may include usage.ByPayer
	table      string
	where      string
	args       []any
}

// sums returns the statement that sums the rows by their payers' dimensions.
func (s selection) sums() postgres.Statement {
	dimensions := "'{}'::jsonb"
	for _, name := range s.dimensions {
		if name == usage.ByPayer {
			dimensions += " || dimensions"
			continue
		}
		s.args = append(s.args, name)
		dimensions += fmt.Sprintf(" || jsonb_build_object($%d::text, dimensions->$%[1]d::text)", len(s.args))
	}
	return sql(fmt.Sprintf(readSums, dimensions, s.groups, s.table, s.where, books.MaxSums+1), s.args...)
}

// newSelection translates q. payers is a further condition on payer_id.
func newSelection(q usage.Query, periods map[int64]time.Time, payers string) selection {
	var args []any
	arg := func(value string) string {
		args = append(args, value)
		return fmt.Sprintf("$%d::text", len(args))
	}
	var dimensions []string
	groups := []string{"0::bigint", "NULL::uuid", "''::text", "''::text"}
	for _, name := range q.By {
		switch name {
		case usage.ByHour, usage.ByDay:
			groups[0] = "period_id::bigint"
		case usage.ByRoute:
			groups[2] = "route"
		case usage.ByPolicy:
			groups[3] = "policy"
		default:
			groups[1] = "payer_id"
			dimensions = append(dimensions, name)
		}
	}
	var ids []string
	for id := range periods {
		ids = append(ids, fmt.Sprint(id))
	}
	table, where := "weir_usage_totals", "period_id IN ("+strings.Join(ids, ",")+")"
	if books.Names(q, usage.ByPolicy) {
		table, where = "weir_usage_sums", where+" AND policy <> ''"
	} else if books.Names(q, usage.ByRoute) {
		table, where = "weir_usage_sums", where+" AND policy = ''"
	}
	where += " AND " + payers
	withDimension := func(name string, wanted ...string) string {
		matches := "coalesce(dimensions->>" + arg(name) + ", '') IN (SELECT json_array_elements_text(" + arg(string(encodeJSON(wanted))) + "::json))"
		// A payer doesn't store an empty value, so the index can't find that.
		if len(wanted) > 0 && len(wanted) <= maxLookups && !slices.Contains(wanted, "") {
			var objects []string
			for _, value := range wanted {
				objects = append(objects, arg(string(encodeJSON(map[string]string{name: value})))+"::jsonb")
			}
			// The index answers the second condition. Without the index, the first is faster, and IS TRUE makes it a filter
			// instead of a join, so that it runs first.
			matches = "(" + matches + ") IS TRUE AND dimensions @> ANY (ARRAY[" + strings.Join(objects, ", ") + "])"
		}
		return " AND payer_id IN (SELECT payer_id FROM weir_usage_payers WHERE " + payers + " AND " + matches + ")"
	}
	for name, value := range q.Where {
		switch {
		case !utf8.ValidString(value) || strings.ContainsRune(value, 0): // PostgreSQL refuses such text, so no row has it
			where += " AND false"
		case name == usage.ByRoute || name == usage.ByPolicy:
			where += " AND " + name + " = " + arg(value)
		default:
			where += withDimension(name, value)
		}
	}
	for name, wanted := range q.Among {
		where += withDimension(name, wanted...)
	}
	return selection{groups: strings.Join(groups, ", "), dimensions: dimensions, table: table, where: where, args: args}
}
