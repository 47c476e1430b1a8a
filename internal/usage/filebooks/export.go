package filebooks

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"

	"weir/internal/files/store"
	"weir/internal/usage/books"
)

// Part is one part of a file, in the file's own encoding. Gateways send it to each other with encoding/gob.
type Part struct {
	Name     string      // See books.Journals.Parts.
	Index    books.Index // Its periods are those of this part.
	Journals books.Journals
	Blocks   map[books.Period][][]byte
}

// Size returns the bytes of the part's blocks.
func (p Part) Size() (size int) {
	for _, blocks := range p.Blocks {
		for _, block := range blocks {
			size += len(block)
		}
	}
	return size
}

// Abridge folds the part's oldest days until its size is within limit, except the days that need their hours. It stays larger if
// that is not enough. The part must have a name.
func (p *Part) Abridge(limit int, needsHours func(day books.Span) bool) {
	size := p.Size()
	slices.SortFunc(p.Index.Periods, func(a, b books.Period) int { return cmp.Compare(a.Day.Start, b.Day.Start) })
	var kept []books.Period
	for _, period := range p.Index.Periods {
		folds := p.Index.Folded[period.Day] || size > limit && !needsHours(period.Day)
		if period.IsDay() || !folds {
			kept = append(kept, period)
			continue
		}
		for _, block := range p.Blocks[period] {
			size -= len(block)
		}
		delete(p.Blocks, period)
		if !p.Index.Folded[period.Day] {
			p.Index.Folded[period.Day] = true
			p.Journals[p.Name].Abridged = true
		}
	}
	p.Index.Periods = kept
}

// History returns the part in the form that any store can import.
func (p Part) History() books.History {
	read := func(period books.Period) (books.Sums, error) {
		sums := books.Sums{}
		r := newReader(nil)
		for _, block := range p.Blocks[period] {
			if err := r.add(sums, block); err != nil {
				return nil, err
			}
		}
		return sums, nil
	}
	return books.History{Index: p.Index, Journals: p.Journals, Read: read}
}

// ReadParts hands each part of dir/usage.db to visit, the newest run first. A part is valid only during that call.
// No gateway may be using the file.
func ReadParts(dir string, visit func(Part) error) error {
	return readParts(filepath.Join(dir, fileName), visit)
}

// Export hands each part of dir/usage.db to take. No gateway may be using the file.
func Export(ctx context.Context, dir string, take func(context.Context, books.History) error) error {
	return export(ctx, filepath.Join(dir, fileName), take)
}

func export(ctx context.Context, path string, take func(context.Context, books.History) error) error {
	return readParts(path, func(p Part) error { return take(ctx, p.History()) })
}

func readParts(path string, visit func(Part) error) error {
	file, err := openFile(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	return file.View(func(tx *store.Tx) error {
		held, err := heldIn(tx, nil)
		if err != nil {
			return err
		}
		whole := index(tx, only(""))
		periods := periodsByPart(tx, merged, recent)
		blocks := blocksByPart(tx)
		parts := held.Parts()
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(parts))) {
			part := Part{Name: name, Index: whole, Journals: parts[name], Blocks: blocks[name]}
			part.Index.Periods = periods[name]
			part.Index.Folded = foldedDays(tx, only(name))
			if err := visit(part); err != nil {
				return err
			}
		}
		return nil
	})
}

// blocksByPart returns all blocks without copying them. A recent block is listed under its hour and under its day.
func blocksByPart(tx *store.Tx) map[string]map[books.Period][][]byte {
	all := map[string]map[books.Period][][]byte{}
	for _, table := range []string{merged, recent} {
		for key, block := range tx.Scan(table, nil) {
			part := partOf(table, key)
			if all[part] == nil {
				all[part] = map[books.Period][][]byte{}
			}
			blocks := all[part]
			period := periodOf(key)
			blocks[period] = append(blocks[period], block)
			if table == recent && !period.IsDay() {
				blocks[period.WholeDay()] = append(blocks[period.WholeDay()], block)
			}
		}
	}
	return all
}
