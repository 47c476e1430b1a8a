package limiter

import (
	"slices"
	"unsafe"

	"weir/internal/base/mono"
)

// A meter is an algorithm with its numbers. It is immutable; the state of one key is in a bucket, and what does not fit there in
// the shard's rings. Its caller holds the shard's mutex.
type meter interface {
	// decide answers for n ≥ 0 units at now and changes nothing.
	decide(m *rings, b *bucket, n int64, now mono.Time) Decision
	// spend charges n > 0 units, whatever is left, and returns the mark under which they can be given back.
	spend(m *rings, b *bucket, n int64, now mono.Time) mark
	// give gives back n > 0 units that were spent under of, which then stands for the rest of them. What came back by itself since is
	// not given twice. It reports whether every mark made so far, of whatever bucket, is void from now on.
	give(m *rings, b *bucket, n int64, of *mark, now mono.Time) (void bool)
	// idle reports whether b is at now as good as the bucket of a key never seen.
	idle(b *bucket, now mono.Time) bool
	// forward makes b count every instant before now as now.
	forward(m *rings, b *bucket, now mono.Time)
	// convert carries b over from old, a meter of the same algorithm: what was spent stays spent, or more.
	convert(m *rings, old meter, b *bucket, now mono.Time)
	// inherit has marks of gone, which is idle, give nothing where they are taken for marks of b.
	inherit(b, gone *bucket)
	// fresh is the bucket of a key never seen.
	fresh() bucket
	// clone is a bucket of its own that owes what b does, or a little longer.
	clone(b *bucket) bucket
	// drop frees what b has of the rings.
	drop(m *rings, b *bucket)
}

// noRings is what meters do that need no rings.
type noRings struct{}

func (noRings) clone(b *bucket) bucket { return *b }

func (noRings) drop(*rings, *bucket) {}

func (noRings) inherit(*bucket, *bucket) {}

// mark tells a spending from others of its bucket.
type mark struct {
	at          int64     // the window or sub-window it was spent in; of a gcra, with frac, the bucket's arrival time after it
	frac, given uint64    // of a gcra; given is the bucket's count then
	from        mono.Time // of a gcra: the instant that counted
	left        int64     // of a gcra: units not given back
}

// bucket is the state of one key: three words whose meaning is the meter's.
type bucket struct {
	last mono.Time
	x    int64
	y    uint64
}

// rings are the counters of sub-windows of a shard's keys that need more than fit into a bucket, all of one length. A ring has a
// number from 1; 0 is none.
type rings struct {
	all   [][]uint32
	idle  []int32                // freed ones; as much room as all has
	bytes int64                  // what the allocator takes for one ring; 0: not known yet
	grow  func(bytes int64) bool // takes memory, if it is to be had
}

// listBytes is what a ring's place in the two lists takes.
const listBytes = int64(unsafe.Sizeof([]uint32{}) + unsafe.Sizeof(int32(0)))

func (m *rings) get(r int) []uint32 { return m.all[r-1] }

// take returns a ring of n zeroes, or 0 if there is no room for one.
func (m *rings) take(n int) int {
	if last := len(m.idle) - 1; last >= 0 {
		r := m.idle[last]
		m.idle = m.idle[:last]
		return int(r)
	}
	if m.bytes == 0 {
		m.bytes = int64(cap(slices.Grow([]uint32(nil), n))) * 4
	}
	if len(m.all) == cap(m.all) && !m.growLists() || !m.grow(m.bytes) {
		return 0
	}
	m.all = append(m.all, make([]uint32, n))
	return len(m.all)
}

// growLists doubles the room in the lists, if memory is to be had.
func (m *rings) growLists() bool {
	n := max(4, 2*cap(m.all))
	if !m.grow(listBytes * int64(n-cap(m.all))) {
		return false
	}
	all := make([][]uint32, len(m.all), n)
	copy(all, m.all)
	m.all, m.idle = all, make([]int32, 0, n) // none is idle, or none were needed
	return true
}

func (m *rings) free(r int) {
	if r != 0 {
		clear(m.all[r-1])
		m.idle = append(m.idle, int32(r))
	}
}

// reset forgets all rings, none of which is in use, and returns what they took.
func (m *rings) reset() (bytes int64) {
	bytes = m.bytes*int64(len(m.all)) + listBytes*int64(cap(m.all))
	m.all, m.idle, m.bytes = nil, nil, 0
	return bytes
}
