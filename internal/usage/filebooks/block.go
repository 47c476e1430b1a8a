package filebooks

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// A block holds sums with all their names, so deleting it leaves nothing to clean up. Numbers are uvarints. A field is a length and bytes.
//
//	block    CRC-32 of the rest (4 bytes), a field of labels, and for each payer a field with its name and a field of rows
//	label    a field with the route, a field with the policy
//	row      the label's position, requests, refused, errors, units, bytes in, bytes out, nanoseconds
//
// The last label may be an index; see payerindex.go.

const usualRow = 20 // bytes

var errDamaged = errors.New(fileName + " has a checksum mismatch: restore it from a backup, or move it aside; " + lost)

func encode(sums []usage.Row) []byte {
	var labels, rows []byte
	positions := map[[2]string]int64{}
	payers := map[usage.Payer][]byte{}
	for i := range sums {
		c := &sums[i]
		label := [2]string{c.Route, c.Policy}
		position, known := positions[label]
		if !known {
			position = int64(len(positions))
			positions[label] = position
			labels = appendField(appendField(labels, c.Route), c.Policy)
		}
		for _, n := range [...]int64{position, c.Requests, c.Refused, c.Errors, c.Units, c.BytesIn, c.BytesOut, int64(c.Time)} {
			rows = binary.AppendUvarint(rows, uint64(n))
		}
		if i+1 == len(sums) || sums[i+1].Payer != c.Payer {
			payers[c.Payer], rows = append(payers[c.Payer], rows...), rows[:0]
		}
	}
	body := make([]byte, 0, usualRow*len(sums))
	for payer, rows := range payers {
		body = appendField(appendField(body, payer), rows)
	}
	if len(payers) >= minIndexed {
		index := encodeIndex(labels, body, len(payers))
		labels = appendField(appendField(labels, indexLabel), index)
	}
	block := append(appendField(make([]byte, crc32.Size), labels), body...)
	binary.BigEndian.PutUint32(block, crc32.ChecksumIEEE(block[crc32.Size:]))
	return block
}

func appendField[T ~string | ~[]byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// cursor is the unread part of a block. In a damaged block it returns wrong values, but stays within the block.
type cursor []byte

func (c *cursor) number() int64 {
	n, size := binary.Uvarint(*c)
	c.take(uint64(max(size, 1)))
	return int64(n)
}

func (c *cursor) take(n uint64) (taken cursor) {
	n = min(n, uint64(len(*c)))
	taken, *c = (*c)[:n], (*c)[n:]
	return taken
}

func (c *cursor) field() cursor { return c.take(uint64(c.number())) }

func (c *cursor) word() uint32 {
	var word [wordSize]byte
	copy(word[:], c.take(wordSize))
	return binary.BigEndian.Uint32(word[:])
}

// reader adds blocks to sums.
type reader struct {
	query   *usage.Query        // nil reads each row as it is
	among   map[string][]string // the query's, sorted
	filters []filter
	payers  map[string]choice
	visit   func(usage.Key, usage.Counts) // takes the rows instead of the sums; may be nil
}

// choice is what a query makes of a payer or a label.
type choice struct {
	usage.Key
	skip bool
}

func newReader(q *usage.Query) reader {
	r := reader{query: q, among: map[string][]string{}, payers: map[string]choice{}}
	if q != nil {
		r.filters = filtersOf(q)
		for name, wanted := range q.Among {
			r.among[name] = slices.Sorted(slices.Values(wanted))
		}
	}
	return r
}

func (r reader) add(sums books.Sums, block cursor) error {
	list, index := split(block)
	payers, found := index.find(r.filters)
	if !found {
		if len(block) < crc32.Size || binary.BigEndian.Uint32(block) != crc32.ChecksumIEEE(block[crc32.Size:]) {
			return errDamaged
		}
		payers = index.payers
	}
	if len(payers) == 0 {
		return nil
	}
	var labels []choice
	for len(list) > 0 {
		labels = append(labels, r.label(string(list.field()), string(list.field())))
	}
	for len(payers) > 0 {
		payer, rows := r.payer(payers.field()), payers.field()
		var sum *usage.Counts // saves a lookup while rows go to the same key
		for key := payer.Key; len(rows) > 0 && !payer.skip; {
			label := &labels[rows.number()]
			counts := usage.Counts{Requests: rows.number(), Refused: rows.number(), Errors: rows.number(), Units: rows.number(),
				BytesIn: rows.number(), BytesOut: rows.number(), Time: time.Duration(rows.number())}
			if label.skip {
				continue
			}
			if r.visit != nil {
				r.visit(usage.Key{Payer: key.Payer, Route: label.Route, Policy: label.Policy}, counts)
				continue
			}
			if sum == nil || key.Route != label.Route || key.Policy != label.Policy {
				key.Route, key.Policy = label.Route, label.Policy
				sum = sums.At(key)
			}
			sum.Add(counts)
		}
	}
	return nil
}

func (r reader) label(route, policy string) choice {
	c := choice{Key: usage.Key{Route: route, Policy: policy}}
	if r.query == nil {
		return c
	}
	c.skip = books.Names(*r.query, usage.ByPolicy) == (policy == "")
	for name, value := range map[string]*string{usage.ByRoute: &c.Route, usage.ByPolicy: &c.Policy} {
		if want, filters := r.query.Where[name]; filters && want != *value {
			c.skip = true
		}
		if !slices.Contains(r.query.By, name) {
			*value = ""
		}
	}
	return c
}

func (r reader) payer(stored []byte) choice {
	c, known := r.payers[string(stored)]
	if known {
		return c
	}
	c.Payer = usage.Payer(stored)
	if r.query != nil {
		for name, want := range r.query.Where {
			c.skip = c.skip || (isOfPayer(name) && c.Payer.Get(name) != want)
		}
		for name, wanted := range r.among {
			_, found := slices.BinarySearch(wanted, c.Payer.Get(name))
			c.skip = c.skip || !found
		}
		if c.skip {
			return c // Remembering it would cost more than checking it again.
		}
		c.Payer = c.Payer.Only(r.query.By)
	}
	r.payers[string(stored)] = c
	return c
}

// isOfPayer reports whether a filter's name is a dimension of the payer.
func isOfPayer(name string) bool { return name != usage.ByRoute && name != usage.ByPolicy }
