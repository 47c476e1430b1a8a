package billing

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"sync"

	"weir/internal/usage"
	"weir/internal/usage/invoice"
)

const (
	batchSize     = 16       // invoices and unpriced entries that a lookup decodes together
	maxIndexBytes = 64 << 20 // of all months but the one that was last used

	refSize   = 8   // bytes
	priceSize = 512 // bytes, roughly
)

// monthIndex finds a payer's invoices in a closed month without decoding the others. It exists only in memory.
// A document's name holds its checksum, so an index is right for as long as that name exists.
type monthIndex struct {
	name    string
	header  header   // without Plans and Statement.Unpriced, which grow with the payers
	batches [][]byte // small documents, whose first line is a list of unpriced usage
	refs    []batchRef
	size    int // bytes
}

// batchRef says that a batch has a payer with some value of a dimension. Values may share a hash.
type batchRef struct {
	hash, batch uint32
}

func (r batchRef) compare(o batchRef) int {
	return cmp.Or(cmp.Compare(r.hash, o.hash), cmp.Compare(r.batch, o.batch))
}

var refSeed = maphash.MakeSeed()

func hashOf(dimension, value string) uint32 {
	return uint32(maphash.Comparable(refSeed, [2]string{dimension, value}))
}

// indexMonth reads a closed month once.
func indexMonth(ctx context.Context, c *catalog, e entry) (*monthIndex, error) {
	x := &monthIndex{name: e.name}
	var failure error
	var pending []invoice.Invoice
	flush := func(unpriced []invoice.Unpriced) {
		failure = cmp.Or(failure, x.addBatch(ctx, unpriced, pending))
		pending = pending[:0]
	}
	err := c.read(ctx, e, &x.header, func(in invoice.Invoice) {
		pending = append(pending, in)
		if len(pending) == batchSize {
			flush(nil)
		}
	})
	flush(nil)
	for unpriced := range slices.Chunk(x.header.Statement.Unpriced, batchSize) {
		flush(unpriced)
	}
	if err := cmp.Or(err, failure); err != nil {
		return nil, err
	}
	x.header.Plans = nil
	x.header.Statement.Unpriced = slices.Clone(x.header.Statement.Unpriced[:0]) // keeps null apart from []
	slices.SortFunc(x.refs, batchRef.compare)
	x.refs = slices.Clone(slices.Compact(x.refs))
	x.size += refSize * len(x.refs)
	if closing := x.header.Statement.Closing; closing != nil {
		x.size += priceSize * len(closing.Prices)
	}
	return x, nil
}

func (x *monthIndex) addBatch(ctx context.Context, unpriced []invoice.Unpriced, invoices []invoice.Invoice) error {
	refer := func(payer map[string]string) {
		for _, dimension := range x.header.By {
			x.refs = append(x.refs, batchRef{hashOf(dimension, payer[dimension]), uint32(len(x.batches))})
		}
	}
	for _, u := range unpriced {
		refer(u.Payer)
	}
	for _, in := range invoices {
		refer(in.Payer)
	}
	batch, err := encode(ctx, unpriced, invoices)
	x.batches = append(x.batches, slices.Clone(batch))
	x.size += len(batch)
	return err
}

// candidates returns the batches that have the rarest of the values, in the document's order.
func (x *monthIndex) candidates(where map[string]string) []batchRef {
	fewest := x.refs
	for dimension, value := range where {
		hash := hashOf(dimension, value)
		start, _ := slices.BinarySearchFunc(x.refs, batchRef{hash: hash}, batchRef.compare)
		end, _ := slices.BinarySearchFunc(x.refs, batchRef{hash, uint32(len(x.batches))}, batchRef.compare)
		if end-start <= len(fewest) {
			fewest = x.refs[start:end]
		}
	}
	return fewest
}

// read is catalog.read for a query that filters. It leaves out the plans, and most of what the query doesn't select.
func (x *monthIndex) read(ctx context.Context, q usage.Query, h *header, visit func(invoice.Invoice)) error {
	*h = x.header
	s := &h.Statement
	// Readers append to these.
	s.Unpriced = slices.Clip(s.Unpriced)
	s.Notices = slices.Clip(s.Notices)
	s.Gaps = slices.Clip(s.Gaps)
	for _, ref := range x.candidates(q.Where) {
		var unpriced []invoice.Unpriced
		if err := decode(ctx, x.batches[ref.batch], &unpriced, visit); err != nil {
			return err
		}
		s.Unpriced = append(s.Unpriced, unpriced...)
	}
	return nil
}

// monthIndexes keeps the indexes that were used most recently. It is safe for concurrent use.
type monthIndexes struct {
	building turn
	maxBytes int

	mu   sync.Mutex
	kept []*monthIndex // most recently used first
}

// of returns a closed month's index, which it builds if necessary.
func (all *monthIndexes) of(ctx context.Context, c *catalog, e entry) (*monthIndex, error) {
	if x := all.find(e.name); x != nil {
		return x, nil
	}
	if err := all.building.take(ctx); err != nil {
		return nil, err
	}
	defer all.building.release()
	if x := all.find(e.name); x != nil {
		return x, nil
	}
	x, err := indexMonth(ctx, c, e)
	if err == nil {
		all.keep(x)
	}
	return x, err
}

func (all *monthIndexes) find(name string) *monthIndex {
	all.mu.Lock()
	defer all.mu.Unlock()
	i := slices.IndexFunc(all.kept, func(x *monthIndex) bool { return x.name == name })
	if i < 0 {
		return nil
	}
	x := all.kept[i]
	all.kept = slices.Insert(slices.Delete(all.kept, i, i+1), 0, x)
	return x
}

func (all *monthIndexes) keep(added *monthIndex) {
	all.mu.Lock()
	defer all.mu.Unlock()
	kept := []*monthIndex{added}
	size := 0
	for _, x := range all.kept {
		size += x.size
		if size <= all.maxBytes {
			kept = append(kept, x)
		}
	}
	all.kept = kept
}
