package customer

import (
	"iter"

	"github.com/google/btree"
)

const (
	treeDegree  = 32
	sortedBatch = 128 // customers that Sorted reads under one lock
)

// sortLocked keeps an account in d.sorted while it has a customer that is not deleted.
func (d *Directory) sortLocked(a *account, former, current *Customer) {
	if d.sorted == nil {
		d.sorted = btree.NewG(treeDegree, func(a, b *account) bool { return a.name < b.name })
	}
	switch was, is := exists(former), exists(current); {
	case is && !was:
		d.sorted.ReplaceOrInsert(a)
	case was && !is:
		d.sorted.Delete(a)
	}
}

func exists(c *Customer) bool { return c != nil && !c.Deleted }

// Sorted yields the customers whose names come after a name, in order. It leaves out deleted ones.
// Its cost grows only with the customers that it yields, and the directory may change meanwhile.
func (d *Directory) Sorted(after string) iter.Seq[*Customer] {
	return func(yield func(*Customer) bool) {
		var batch []*Customer
		for last := after; ; last = batch[len(batch)-1].Name {
			batch = d.appendBatch(batch[:0], last)
			for _, c := range batch {
				if !yield(c) {
					return
				}
			}
			if len(batch) < sortedBatch {
				return
			}
		}
	}
}

func (d *Directory) appendBatch(batch []*Customer, after string) []*Customer {
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.sorted == nil {
		return batch
	}
	d.sorted.AscendGreaterOrEqual(&account{name: after}, func(a *account) bool {
		if a.name != after {
			batch = append(batch, a.active.Load())
		}
		return len(batch) < sortedBatch
	})
	return batch
}
