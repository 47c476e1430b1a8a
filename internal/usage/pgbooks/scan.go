package pgbooks

import (
	"context"
	"fmt"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// A payer's ID is a hash, so a range of its first 32 bits holds a share of the payers.
const (
	idSpace   = 1 << 32
	firstPage = idSpace / 512
	pageRows  = 20_000 // what a page aims at
	maxGrowth = 8      // of one page over the one before
)

// Scan implements books.Scanner. It reads a range of payers at a time. So no statement runs for long: other queries get
// their turn, and the server stops working soon after ctx ends.
func (b *Books) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	starts, err := b.plan(ctx, q)
	if err != nil || len(starts) == 0 {
		return err
	}
	p := &page{db: b.reader, query: q, starts: starts}
	width := int64(firstPage)
	for from := int64(0); from < idSpace; {
		to := min(from+width, idSpace)
		payers := fmt.Sprintf("payer_id BETWEEN '%08x-0000-0000-0000-000000000000' AND '%08x-ffff-ffff-ffff-ffffffffffff'", from, to-1)
		switch err := p.read(ctx, payers); {
		case err != nil:
			return err
		case len(p.rows) <= books.MaxSums:
			if err := p.visit(ctx, visit); err != nil {
				return err
			}
			from = to
		case width == 1:
			return books.ErrTooMany
		}
		aim := max(pageRows/int64(len(starts)), pageRows/10) // the server reads a row of each period for each that it returns
		width = max(1, min(width*maxGrowth, width*aim/int64(len(p.rows)+1), idSpace))
	}
	_, err = b.plan(ctx, q) // a gateway may have folded the periods meanwhile
	return err
}
