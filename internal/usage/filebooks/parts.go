package filebooks

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"weir/internal/files/store"
	"weir/internal/usage/books"
)

// The file keeps the sums of each journal apart; see books.Journals.Parts. A query can then leave out what another gateway's
// file has too, and an import adds only what is new. A block's key ends in the name of its part.

// partOf returns the part of a block.
func partOf(table string, key []byte) string {
	if table == recent {
		return string(key[periodKeySize+serialSize:])
	}
	return string(key[periodKeySize:])
}

func mergedKey(p books.Period, part string) []byte { return append(periodKey(p), part...) }

func foldedKey(day books.Span, part string) []byte { return append(spanKey(day), part...) }

// A selection chooses parts.
type selection func(part string) bool

func only(name string) selection { return func(part string) bool { return part == name } }

func except(names []string) selection {
	skipped := map[string]bool{}
	for _, name := range names {
		skipped[name] = true
	}
	return func(part string) bool { return !skipped[part] }
}

// periodsByPart returns the hours and days that the tables' blocks count in.
func periodsByPart(tx *store.Tx, tables ...string) map[string][]books.Period {
	type block struct {
		part   string
		period books.Period
	}
	seen := map[block]bool{}
	lists := map[string][]books.Period{}
	for _, table := range tables {
		for key := range tx.Scan(table, nil) {
			part := partOf(table, key)
			own := periodOf(key)
			for _, p := range [...]books.Period{own.WholeDay(), own} {
				if !seen[block{part, p}] {
					seen[block{part, p}] = true
					lists[part] = append(lists[part], p)
				}
			}
		}
	}
	return lists
}

// Held implements books.Inventory.
func (b *Books) Held(_ context.Context, names ...string) (held books.Journals, err error) {
	err = b.file.View(func(tx *store.Tx) (err error) {
		held, err = heldIn(tx, names)
		return err
	})
	return held, err
}

func heldIn(tx *store.Tx, names []string) (books.Journals, error) {
	held := books.Journals{}
	for _, name := range names {
		if tx.Get(journals, []byte(name)) != nil {
			held[name] = new(books.Journal)
		}
	}
	if len(names) == 0 {
		for name := range tx.Scan(journals, nil) {
			held[string(name)] = new(books.Journal)
		}
	}
	return held, readJournals(tx, held)
}

func writeJournals(tx *store.Tx, all books.Journals) {
	tx.SetVersion(version)
	for name, journal := range all {
		text, _ := json.Marshal(journal) // strings and numbers cannot fail
		tx.Put(journals, []byte(name), text)
	}
}

// Import implements books.Inventory. A later state of a part replaces the one that the file has, and a full copy replaces
// an abridged one.
func (b *Books) Import(ctx context.Context, h books.History) error {
	parts := slices.Collect(maps.Keys(h.Journals.Parts()))
	if len(parts) != 1 {
		return fmt.Errorf("the usage history must be imported one part at a time, but it has %d parts", len(parts))
	}
	part := parts[0]
	return b.file.Update(func(tx *store.Tx) error {
		held, err := heldIn(tx, nil)
		if err != nil {
			return err
		}
		earlier := held.Parts()[part]
		replaces := earlier != nil && h.Journals.Lacks(earlier) == 0
		restoresHours := replaces && earlier.Abridged() && !h.Journals.Abridged()
		if held.Lacks(h.Journals) == 0 && !restoresHours {
			return nil
		}
		if err := merge(tx); err != nil {
			return err
		}
		if replaces {
			forget(tx, held, part, earlier)
		}
		if held.Lacks(h.Journals) < h.Journals.Size() {
			return books.ErrOverlap
		}
		held.Merge(h.Journals)
		maps.DeleteFunc(held, func(name string, _ *books.Journal) bool { return h.Journals[name] == nil })
		writeJournals(tx, held)
		return addHistory(ctx, tx, part, h)
	})
}

// forget deletes a part's merged blocks, and takes its records out of held.
func forget(tx *store.Tx, held books.Journals, part string, records books.Journals) {
	for _, p := range periodsByPart(tx, merged)[part] {
		tx.DeleteKey(merged, mergedKey(p, part))
		if part != "" { // That key folds the day for all parts.
			tx.DeleteKey(folded, foldedKey(p.Day, part))
		}
	}
	for name := range records {
		held[name].Taken = held.Taken(name).Minus(records.Taken(name))
		if part != "" {
			held[name].Ranges = nil
			held[name].Abridged = false
		}
	}
}

func addHistory(ctx context.Context, tx *store.Tx, part string, h books.History) error {
	for _, p := range h.Periods {
		if err := ctx.Err(); err != nil {
			return err
		}
		sums, err := h.Read(p)
		if err != nil {
			return err
		}
		if err := newReader(nil).read(tx, p, only(part), sums); err != nil {
			return err
		}
		tx.Put(merged, mergedKey(p, part), encode(sums.Rows()))
		if h.Folded[p.Day] {
			tx.Put(folded, foldedKey(p.Day, part), nil)
		}
	}
	if h.DeletedBefore != 0 {
		tx.Put(deleted, spanKey(books.Span{Start: h.DeletedBefore, End: h.DeletedBefore}), nil)
	}
	return nil
}
