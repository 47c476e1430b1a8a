package pgbooks

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"weir/internal/remote/postgres"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	readStoredRows = `SELECT %s, requests, refused, errors, units, bytes_in, bytes_out, least(seconds * 1e9, ` + maxBigint + `)::bigint
		FROM %s WHERE %s LIMIT %d`
	readSummedRows = `SELECT %s, sum(requests)::bigint, sum(refused)::bigint, sum(errors)::bigint,
			least(sum(units), ` + maxBigint + `)::bigint, sum(bytes_in)::bigint, sum(bytes_out)::bigint,
			least(sum(seconds) * 1e9, ` + maxBigint + `)::bigint
		FROM %s WHERE %s GROUP BY 1, 2, 3, 4 LIMIT %d`
	readPayers = `SELECT payer_id, dimensions::text FROM weir_usage_payers WHERE payer_id = ANY (ARRAY(SELECT json_array_elements_text($1::json)::uuid))`

	// sumFrom is the number of periods from which the server sums a payer's rows. Fewer rows are cheaper to send than to sum.
	sumFrom = 4
)

type payerID [16]byte

// page holds a scan's rows for one range of payers. It looks up each payer once, because a join would have the server build and
// compare JSON for every row.
type page struct {
	db     *postgres.DB
	query  usage.Query
	starts map[int64]time.Time
	rows   []pageRow
}

type pageRow struct {
	payer payerID // zero if the query does not group by payers
	sum   usage.Sum
}

// read replaces the rows by those that meet a condition on payer_id. It stops after one more than books.MaxSums.
func (p *page) read(ctx context.Context, payers string) error {
	s := newSelection(p.query, p.starts, payers)
	byTime := slices.Contains(p.query.By, usage.ByDay) || slices.Contains(p.query.By, usage.ByHour)
	text := readSummedRows
	if len(s.dimensions) > 0 && (byTime || len(p.starts) < sumFrom) {
		text = readStoredRows
	}
	p.rows = p.rows[:0]
	add := func(row postgres.Row) {
		r := pageRow{sum: decodeSum(row, p.starts)}
		copy(r.payer[:], row[1])
		p.rows = append(p.rows, r)
	}
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	return p.db.Each(ctx, add, sql(settings), sql(fmt.Sprintf(text, s.groups, s.table, s.where, books.MaxSums+1), s.args...))
}

// visit passes on the rows with their payers' dimensions.
func (p *page) visit(ctx context.Context, visit func(usage.Sum)) error {
	payers, err := p.payers(ctx)
	if err != nil {
		return err
	}
	for i := range p.rows {
		row := &p.rows[i]
		row.sum.Payer = payers[row.payer]
		visit(row.sum)
	}
	return nil
}

// payers returns the rows' payers, with only the dimensions that the query groups by.
func (p *page) payers(ctx context.Context) (map[payerID]usage.Payer, error) {
	payers := map[payerID]usage.Payer{{}: ""}
	var ids []string
	for i := range p.rows {
		id := p.rows[i].payer
		if _, listed := payers[id]; !listed {
			payers[id] = ""
			ids = append(ids, hex.EncodeToString(id[:]))
		}
	}
	if len(ids) == 0 {
		return payers, nil
	}
	rows, err := exec(ctx, p.db, sql(settings), sql(readPayers, ids))
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		payer, err := decodePayer(row[1])
		if err != nil {
			return nil, err
		}
		payers[payerID(row[0])] = payer.Only(p.query.By)
	}
	return payers, nil
}
