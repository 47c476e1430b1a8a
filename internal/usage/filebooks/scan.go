package filebooks

import (
	"cmp"
	"context"

	"weir/internal/files/store"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

// Scan implements books.Scanner. It visits the rows of each block, payer by payer.
func (b *Books) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	return b.file.View(func(tx *store.Tx) error {
		selected := except(q.Skip)
		plan, err := index(tx, selected).Plan(q, b.options.Location())
		if err != nil {
			return err
		}
		r := newReader(&q)
		for start, periods := range plan {
			r.visit = func(key usage.Key, counts usage.Counts) { visit(usage.Sum{Key: key, Start: start, Counts: counts}) }
			for _, p := range periods {
				if err := cmp.Or(r.read(tx, p, selected, nil), ctx.Err()); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// Scan implements books.Scanner, if the target does.
func (m *mover) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	if err := m.finish(ctx); err != nil {
		return err
	}
	return m.Importer.(books.Scanner).Scan(ctx, q, visit)
}
