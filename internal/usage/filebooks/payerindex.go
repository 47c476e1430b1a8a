package filebooks

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"weir/internal/usage"
)

// A large block has a hash table that finds payers by the value of a dimension. It is stored as the block's last label, which no
// row refers to. So it is written, copied and deleted with its rows, and a release that doesn't know it reads the block as before.
// Numbers have 4 bytes, big endian.
//
//	label    a field with indexLabel, a field with the index
//	index    the number of buckets, the buckets, the offsets
//	bucket   the position of its first offset, the number of its offsets, a checksum
//	offset   where a payer begins, counted from the block's first payer
//
// A payer is in the bucket CRC-32("name=value") modulo the number of buckets, for each dimension except the plan.
// A bucket's checksum covers the other labels, the number of buckets, its own number, and its payers with their rows.
// So a lookup verifies all that it uses without reading the rest of the block.

const (
	indexLabel      = "\x00index"
	minIndexed      = 32 // payers in a block
	payersPerBucket = 4
	wordSize        = 4
	bucketSize      = 3 * wordSize
)

// payerIndex is a block in its parts. Its bytes may be damaged.
type payerIndex struct {
	seed    uint32 // checksum of the labels and the number of buckets
	buckets []byte
	offsets []byte
	payers  cursor
}

func hashOf(dimension, value string) uint32 {
	return crc32.ChecksumIEEE([]byte(dimension + "=" + value))
}

func seedOf(labels, head []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(labels), crc32.IEEETable, head)
}

// encodeIndex returns the index of a block that has count payers.
func encodeIndex(labels []byte, payers cursor, count int) []byte {
	buckets := make([][]uint32, count/payersPerBucket)
	for rest := payers; len(rest) > 0; rest.field() {
		offset := uint32(len(payers) - len(rest))
		for dimension, value := range usage.Payer(rest.field()).All() {
			if dimension != usage.ByPlan {
				n := hashOf(dimension, value) % uint32(len(buckets))
				buckets[n] = append(buckets[n], offset)
			}
		}
	}
	head := binary.BigEndian.AppendUint32(nil, uint32(len(buckets)))
	x := payerIndex{seed: seedOf(labels, head), payers: payers}
	for n, offsets := range buckets {
		x.buckets = binary.BigEndian.AppendUint32(x.buckets, uint32(len(x.offsets)/wordSize))
		x.buckets = binary.BigEndian.AppendUint32(x.buckets, uint32(len(offsets)))
		x.buckets = binary.BigEndian.AppendUint32(x.buckets, x.checksum(uint32(n), offsets))
		for _, offset := range offsets {
			x.offsets = binary.BigEndian.AppendUint32(x.offsets, offset)
		}
	}
	return slices.Concat(head, x.buckets, x.offsets)
}

// split returns a block's labels without the index, and the index. A block without one has no buckets.
func split(block cursor) (labels cursor, x payerIndex) {
	block.take(crc32.Size)
	labels = block.field()
	x.payers = block
	for rest := labels; len(rest) > 0; {
		before := labels[:len(labels)-len(rest)]
		if name, index := rest.field(), rest.field(); string(name) == indexLabel {
			head := index.take(wordSize)
			x.seed = seedOf(before, head)
			x.buckets = index.take(uint64(head.word()) * bucketSize)
			x.offsets = index
			return before, x
		}
	}
	return labels, x
}

// payerAt returns the two fields of the payer that begins at an offset.
func (x *payerIndex) payerAt(offset uint32) cursor {
	start := x.payers
	start.take(uint64(offset))
	rest := start
	rest.field()
	rest.field()
	return start[:len(start)-len(rest)]
}

func (x *payerIndex) checksum(bucket uint32, offsets []uint32) uint32 {
	sum := x.seed ^ bucket
	for _, offset := range offsets {
		sum = crc32.Update(sum, crc32.IEEETable, x.payerAt(offset))
	}
	return sum
}

// bucket returns the number, the offsets and the stored checksum of a hash's bucket.
func (x *payerIndex) bucket(hash uint32) (number uint32, offsets cursor, checksum uint32) {
	number = hash % uint32(len(x.buckets)/bucketSize)
	bucket := cursor(x.buckets[number*bucketSize:])
	offsets = x.offsets
	offsets.take(uint64(bucket.word()) * wordSize)
	offsets = offsets.take(uint64(bucket.word()) * wordSize)
	return number, offsets, bucket.word()
}

// filter has the hashes of the values that a query accepts for one dimension.
type filter []uint32

// filtersOf returns the conditions of a query that an index can look up.
func filtersOf(q *usage.Query) (filters []filter) {
	add := func(dimension string, values ...string) {
		// A payer that lacks the dimension has the value "", and is in no bucket for it.
		if !isOfPayer(dimension) || dimension == usage.ByPlan || slices.Contains(values, "") {
			return
		}
		var f filter
		for _, value := range values {
			f = append(f, hashOf(dimension, value))
		}
		filters = append(filters, f)
	}
	for dimension, value := range q.Where {
		add(dimension, value)
	}
	for dimension, values := range q.Among {
		add(dimension, values...)
	}
	return filters
}

// narrowest returns the filter that leads to the fewest payers. It reports false if reading the whole block is about as fast.
func (x *payerIndex) narrowest(filters []filter) (best filter, ok bool) {
	fewest := len(x.buckets) / bucketSize * payersPerBucket / 2
	for _, f := range filters {
		if len(f) >= fewest {
			continue
		}
		payers := 0
		for _, hash := range f {
			_, offsets, _ := x.bucket(hash)
			payers += len(offsets) / wordSize
		}
		if payers < fewest {
			best = f
			fewest = payers
			ok = true
		}
	}
	return best, ok
}

// find returns each payer that can pass all filters once, with its rows, and usually a few others.
// It reports false if the whole block must be read, because the index is missing, damaged or of no use.
func (x *payerIndex) find(filters []filter) (payers cursor, ok bool) {
	f, ok := x.narrowest(filters)
	if !ok {
		return nil, false
	}
	var found []uint32
	for _, hash := range f {
		number, offsets, checksum := x.bucket(hash)
		start := len(found)
		for len(offsets) > 0 {
			found = append(found, offsets.word())
		}
		if x.checksum(number, found[start:]) != checksum {
			return nil, false
		}
	}
	slices.Sort(found)
	for _, offset := range slices.Compact(found) {
		payers = append(payers, x.payerAt(offset)...)
	}
	return payers, true
}
