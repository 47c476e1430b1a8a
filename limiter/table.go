package limiter

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"

	"weir/internal/base/mono"
)

const (
	chunkLen  = 16 // entries allocated together: 768 bytes, a size class of the allocator
	reclaim   = 16 // entries looked at for one that is full again, before the table grows or gives up
	slotBits  = 24 // of an index cell; the other 8 are a tag of the hash
	slotMask  = 1<<slotBits - 1
	maxChunks = slotMask / chunkLen
)

type entry struct {
	key Key
	bucket
	allowed, refused uint32 // decisions since the entry was made; at most MaxUint32
}

type chunk [chunkLen]entry

// shard is a part of a limiter's buckets, under one mutex: a compact hash table. Entries are dense and never move; index
// is open addressing with linear probing over them, at most ¾ full. A cell is 0 or tag<<slotBits | slot+1.
type shard struct {
	mu sync.Mutex
	meter
	common *shares // the meter, if the limit is shared by a fleet
	index  []uint32
	chunks []*chunk
	used   int // entries in use
	hand   int // next entry to look at for reclaiming
	rings  rings
	cells  cells // hot keys of a shared limit
	seats  bool  // the meter is one of seats
	owner  *Limiter

	tiers map[*entry]*tierMeter // of the keys that have other numbers than the limiter's
	heard *tierMeter            // the last that a peer has sent

	reserved map[Key]int64 // units of the estimates that have not been corrected yet

	bytes, limit int64 // of chunks, index and rings: there are, there may be
	budget       *Budget

	// unknown is the bucket of every key that has no entry. It is idle, but for what keys that found no room spent of it.
	unknown bucket
	full    bucket // scratch space for a full bucket

	gen uint32 // goes up when the meter's marks change their meaning

	evictions, overflow uint64

	allowed, refused, refunded atomic.Uint64
}

// mix spreads a key over 64 bits. Keys of a Hasher are uniform already; keys that were made otherwise get by.
func mix(k Key) uint64 {
	h := (k.Lo ^ bits.RotateLeft64(k.Hi, 32)) * 0x9e3779b97f4a7c15
	return h ^ h>>32
}

func tag(h uint64) uint32 { return uint32(h>>24) &^ slotMask }

func (s *shard) at(slot int) *entry { return &s.chunks[slot/chunkLen][slot%chunkLen] }

// findLocked returns k's entry, or nil.
func (s *shard) findLocked(k Key, h uint64) *entry {
	if len(s.index) == 0 {
		return nil
	}
	mask, t := uint32(len(s.index)-1), tag(h)
	for i := uint32(h) & mask; ; i = (i + 1) & mask {
		c := s.index[i]
		if c == 0 {
			return nil
		}
		if c&^slotMask == t {
			if e := s.at(int(c&slotMask) - 1); e.key == k {
				return e
			}
		}
	}
}

// roomLocked finds a slot for a new key: one not in use, or one that is full again at now and so worth no memory, or one
// that the overflow bucket covers, or -1.
// Looking at a few entries per insertion, a hand goes round all of them, before memory is taken rather than after.
func (s *shard) roomLocked(now mono.Time) int {
	if s.used < len(s.chunks)*chunkLen {
		return s.used
	}
	if slot := s.idleSlotLocked(now); slot >= 0 {
		return slot
	}
	if c := len(s.chunks); c < maxChunks && s.roomFor(tableBytes(c+1)-tableBytes(c)) {
		return s.used
	}
	return s.coveredSlotLocked(now)
}

// idleSlotLocked returns the slot of an entry that is full again, or -1.
func (s *shard) idleSlotLocked(now mono.Time) int {
	for range min(reclaim, s.used) {
		slot := s.hand
		s.hand = (slot + 1) % s.used
		if e := s.at(slot); s.meterOf(e).idle(&e.bucket, now) {
			return slot
		}
	}
	return -1
}

// roomFor takes so many bytes more for the shard, if they are to be had.
func (s *shard) roomFor(bytes int64) bool {
	if s.bytes+bytes > s.limit || !s.budget.take(bytes, s.reserveFor(bytes)) {
		return false
	}
	s.bytes += bytes
	return true
}

// reserveFor returns what the shard must leave of the budget if it grows by so many bytes. Within its floor, it may exceed it.
func (s *shard) reserveFor(bytes int64) int64 {
	if (s.bytes+bytes)*int64(len(s.owner.shards)) <= s.owner.floor.Load() {
		return math.MinInt64 / 2
	}
	return s.owner.reserve.Load()
}

// insertLocked adds k, which is not there, with a full bucket. It returns nil if there is no room.
func (s *shard) insertLocked(k Key, h uint64, now mono.Time) *entry {
	slot := s.roomLocked(now)
	switch {
	case slot < 0:
		return nil
	case slot < s.used:
		s.unlinkLocked(slot)
		if s.tierOf(s.at(slot)) == nil { // the marks of a tier never fit the limiter's own meter
			s.inherit(&s.unknown, &s.at(slot).bucket)
		}
		s.setTierLocked(s.at(slot), nil)
		s.drop(&s.rings, &s.at(slot).bucket)
		s.forward(&s.rings, &s.unknown, now) // the key that goes was idle at now, not at any time before
		s.evictions++
	default:
		if s.used == len(s.chunks)*chunkLen {
			if len(s.chunks) == cap(s.chunks) {
				grown := make([]*chunk, len(s.chunks), min(max(1, 2*cap(s.chunks)), maxChunks))
				copy(grown, s.chunks)
				s.chunks = grown
			}
			s.chunks = append(s.chunks, new(chunk))
		}
		if n := indexLen(len(s.chunks)); n > len(s.index) {
			s.index = make([]uint32, n)
			for slot := range s.used {
				s.linkLocked(slot, mix(s.at(slot).key))
			}
		}
		s.used++
	}
	e := s.at(slot)
	*e = entry{key: k, bucket: s.fullBucketLocked(now)}
	s.linkLocked(slot, h)
	return e
}

func (s *shard) linkLocked(slot int, h uint64) {
	mask := uint32(len(s.index) - 1)
	i := uint32(h) & mask
	for s.index[i] != 0 {
		i = (i + 1) & mask
	}
	s.index[i] = tag(h) | uint32(slot+1)
}

// unlinkLocked removes the cell of slot and moves later cells of its run back (Knuth, TAOCP 6.4, algorithm R), so that
// no tombstones pile up.
func (s *shard) unlinkLocked(slot int) {
	mask := uint32(len(s.index) - 1)
	i := uint32(mix(s.at(slot).key)) & mask
	for int(s.index[i]&slotMask)-1 != slot {
		i = (i + 1) & mask
	}
	for j := i; ; {
		j = (j + 1) & mask
		c := s.index[j]
		if c == 0 {
			break
		}
		home := uint32(mix(s.at(int(c&slotMask)-1).key)) & mask
		if (j-home)&mask >= (j-i)&mask {
			s.index[i] = c
			i = j
		}
	}
	s.index[i] = 0
}

// spending is what a take leaves behind for whoever gives it back.
type spending struct {
	mark   mark       // of the meter
	tier   *tierMeter // of the bucket
	gen    uint32     // of the shard
	shared bool       // the bucket of unknown keys paid
}

// take spends n units and sets d to the answer: one that is passed up costs as much as the arithmetic. Unless sp is nil, it is set to what
// was spent.
func (s *shard) take(k Key, h uint64, tier *Tier, n int64, now mono.Time, d *Decision, sp *spending) {
	if n == 0 {
		*d = s.peek(k, h, tier, n, now)
		return
	}
	s.mu.Lock()
	t := s.prepareLocked(tier)
	e, wait := s.enterTierLocked(k, h, t, now)
	if e == nil {
		t = nil // the overflow bucket has the limiter's own numbers
	}
	m := s.meterUnder(t)
	switch {
	case wait > 0:
		*d = overhung(m, n, wait)
		e.count(&e.refused)
	case s.common != nil:
		s.takeShared(m.(*shares), e, k, h, n, now, d, sp)
	default:
		s.takeAlone(m, e, k, h, n, now, d, sp)
	}
	if sp != nil {
		sp.tier = t
	}
	if !d.OK {
		s.shortenRetryLocked(k, n, d)
	}
	s.mu.Unlock()
}

// reserve adds to the units of k's estimates.
func (s *shard) reserve(k Key, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reserved == nil {
		s.reserved = map[Key]int64{}
	}
	s.reserved[k] += n
	if s.reserved[k] == 0 {
		delete(s.reserved, k)
	}
}

// shortenRetryLocked tells a request for n units to retry Soon if the units that it lacks are only reserved.
func (s *shard) shortenRetryLocked(k Key, n int64, d *Decision) {
	if s.reserved[k] > 0 && d.Retry != Never && n-d.Left <= s.reserved[k] {
		if d.Retry > Soon || s.owner.spec.Load().AlwaysSoon {
			d.Retry = Soon
		}
	}
}

// takeAlone is take of a limit that is not shared. The shard is locked, and e is k's entry or nil.
func (s *shard) takeAlone(m meter, e *entry, k Key, h uint64, n int64, now mono.Time, d *Decision, sp *spending) {
	b, shared := &s.unknown, false
	if e != nil {
		b = &e.bucket
	}
	*d = m.decide(&s.rings, b, n, now)
	switch {
	case !d.OK && e != nil:
		e.count(&e.refused)
	case d.OK:
		if e == nil {
			e = s.enterLocked(k, h, now)
		}
		if e != nil {
			b = &e.bucket
			e.count(&e.allowed)
		} else {
			shared = true
			s.overflow++
		}
		if mark := m.spend(&s.rings, b, n, now); sp != nil {
			*sp = spending{mark: mark, gen: s.gen, shared: shared}
		}
	}
}

// enterLocked gives k, which has none, an entry, or returns nil if there is no room.
func (s *shard) enterLocked(k Key, h uint64, now mono.Time) *entry {
	if s.seats && s.unknown.x != 0 { // what is in use of shared seats comes back to them, so nobody may take a copy along
		return nil
	}
	return s.insertLocked(k, h, now)
}

func (e *entry) count(n *uint32) {
	if *n < math.MaxUint32 {
		*n++
	}
}

// stands is peek, except that Left and Reset describe the bucket with nothing spent.
func (s *shard) stands(k Key, h uint64, tier *Tier, n int64, now mono.Time) Decision {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	d, rest := s.peekLocked(e, tier, n, now), s.peekLocked(e, tier, 0, now)
	d.Left, d.Reset = rest.Left, rest.Reset
	s.shortenRetryLocked(k, n, &d)
	return d
}

// peek returns the decision that take would make.
func (s *shard) peek(k Key, h uint64, tier *Tier, n int64, now mono.Time) Decision {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.peekLocked(s.findLocked(k, h), tier, n, now)
	s.shortenRetryLocked(k, n, &d)
	return d
}

func (s *shard) peekLocked(e *entry, tier *Tier, n int64, now mono.Time) (d Decision) {
	t := s.prepareLocked(tier)
	if s.tierOf(e).numbers() != t.numbers() {
		return s.peekOtherLocked(e, s.meterUnder(t), n, now)
	}
	if e == nil {
		return s.decide(&s.rings, s.bucketOfNewKeyLocked(now), n, now)
	}
	c := s.cell(&e.bucket)
	if c == nil {
		return s.meterUnder(t).decide(&s.rings, &e.bucket, n, now)
	}
	if c.win.end != 0 && now >= c.win.end {
		c.draw(now) // the entitlement ends with the window
	}
	c.decide(n, now, &d)
	return d
}

// give returns n units of sp to k, or to the bucket of unknown keys; sp stands for the rest then. undo says that the spending is to
// count as never made. A key that has no entry any more is idle. What was spent by other numbers, of a gcra, or in windows of another
// length has been put together with more, and is not told apart.
func (s *shard) give(k Key, h uint64, n int64, sp *spending, undo bool, now mono.Time) {
	s.mu.Lock()
	void := false
	if sp.gen != s.gen {
		// nothing comes back
	} else if sp.shared {
		void = s.meter.give(&s.rings, &s.unknown, n, &sp.mark, now)
	} else if e := s.findLocked(k, h); e != nil {
		if c := s.cell(&e.bucket); c != nil {
			c.give(n, &sp.mark, now)
		} else if m := s.meterOf(e); s.tierOf(e).numbers() == sp.tier.numbers() || !renumbered(m, m) {
			void = m.give(&s.rings, &e.bucket, n, &sp.mark, now)
		}
		if undo && e.allowed > 0 && e.allowed < math.MaxUint32 {
			e.allowed--
		}
	}
	if void {
		s.gen++
	}
	s.mu.Unlock()
}

// debit charges n units more to k, whatever is left. A key without an entry gets one, if there is room.
func (s *shard) debit(k Key, h uint64, tier *Tier, n int64, shared bool, now mono.Time) spending {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !shared {
		e := s.findLocked(k, h)
		if e == nil || s.meterOf(e).idle(&e.bucket, now) { // otherwise a later request may have brought a newer tier
			e, _ = s.enterTierLocked(k, h, s.prepareLocked(tier), now)
		}
		if e == nil {
			e = s.insertLocked(k, h, now)
		}
		if e != nil {
			t := s.tierOf(e)
			if m, ok := s.meterUnder(t).(*shares); ok {
				return spending{mark: s.debitShared(m, e, n, now), tier: t, gen: s.gen}
			}
			return spending{mark: s.meterUnder(t).spend(&s.rings, &e.bucket, n, now), tier: t, gen: s.gen}
		}
		s.overflow++
	}
	return spending{mark: s.spend(&s.rings, &s.unknown, n, now), gen: s.gen, shared: true}
}

// indexLen is the number of cells over so many chunks: a power of two, at most ¾ full.
func indexLen(chunks int) int { return 1 << bits.Len(uint(chunks*chunkLen*4/3)) }

// tableBytes is the most that so many chunks, their pointers and their index occupy.
func tableBytes(chunks int) int64 {
	return int64(chunks)*int64(unsafe.Sizeof(chunk{})) + 8<<bits.Len(uint(chunks)) + 4*int64(indexLen(chunks))
}

// count records a final decision. It is separate from take because a chain can still undo a take, and Prometheus reads
// a counter that decreases as a restart.
func (s *shard) count(ok bool) {
	if ok {
		s.allowed.Add(1)
	} else {
		s.refused.Add(1)
	}
}

// uncount takes a refusal out of k's Counts.
func (s *shard) uncount(k Key, h uint64) {
	s.mu.Lock()
	if e := s.findLocked(k, h); e != nil && e.refused > 0 && e.refused < math.MaxUint32 {
		e.refused--
	}
	s.mu.Unlock()
}

// change converts every bucket to the numbers of m.
func (s *shard) change(m meter, now mono.Time) {
	s.mu.Lock()
	derived := map[Rate]*tierMeter{}
	for slot := range s.used {
		e := s.at(slot)
		from, to := s.meterOf(e), m
		if t := s.tierOf(e); t != nil {
			if derived[t.rate] == nil {
				derived[t.rate] = s.owner.derive(m, t.rate)
			}
			s.tiers[e], to = derived[t.rate], derived[t.rate].meter
		}
		if c := s.cell(&e.bucket); c != nil {
			c.convert(to.(*shares), now)
		} else {
			to.convert(&s.rings, from, &e.bucket, now)
		}
	}
	m.convert(&s.rings, s.meter, &s.unknown, now)
	if old, ok := s.meter.(*sliding); ok && old.parts != m.(*sliding).parts {
		freed := s.rings.reset() // convert left none in use
		s.bytes -= freed
		s.budget.give(freed)
	}
	if renumbered(s.meter, m) {
		s.gen++
	}
	s.setMeter(m)
	s.mu.Unlock()
}

func (s *shard) setMeter(m meter) {
	s.meter = m
	s.common, _ = m.(*shares)
}

// renumbered reports whether marks of old mean something else to m, a meter of the same algorithm.
func renumbered(old, m meter) bool {
	switch m := m.(type) {
	case *shares:
		return renumbered(old.(*shares).cold, m.cold)
	case *gcra:
		return true
	case *sliding:
		o := old.(*sliding)
		return o.per != m.per || o.parts != m.parts
	case *windows:
		return !m.periods.same(old.(*windows).periods)
	}
	return false
}
