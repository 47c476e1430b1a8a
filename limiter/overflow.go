package limiter

import "weir/internal/base/mono"

// This file makes room in a full shard. A key without an entry is charged to the overflow bucket. While that bucket is not used up,
// an entry that owes no more than it does can go, and the new key starts at zero. So a flood of keys displaces only the entries
// that owe least, and a key that is used up stays.

// coverTries is how many entries a new key looks at for one that the overflow bucket covers.
const coverTries = 256

// coveredSlotLocked returns the slot of an entry that owes no more than the overflow bucket, or -1.
func (s *shard) coveredSlotLocked(now mono.Time) int {
	if s.seats || s.idle(&s.unknown, now) { // Permits must stay with their key.
		return -1
	}
	if !s.decide(&s.rings, &s.unknown, 1, now).OK { // The new key will be refused, and the exhausted ones must outlast a restart.
		return -1
	}
	for range min(coverTries, s.used) {
		slot := s.hand
		s.hand = (slot + 1) % s.used
		if e := s.at(slot); covers(s.meter, &s.rings, &s.unknown, &e.bucket, now) && s.tierOf(e) == nil {
			s.overflow++
			return slot
		}
	}
	return -1
}

// covers reports whether b will never have more left than other, from now on.
func covers(m meter, r *rings, b, other *bucket, now mono.Time) bool {
	switch m := m.(type) {
	case *shares:
		return other.last != hot && covers(m.cold, r, b, other, now)
	case *gcra:
		return !m.tat(other).after(m.tat(b))
	case *windows:
		return other.x < b.x || (other.x == b.x && other.y <= b.y)
	case *sliding:
		var spare int64
		for part := max(int64(b.last), int64(other.last)); part >= m.part(now)-m.parts && spare >= 0; part-- {
			spare += m.count(r, b, part) - m.count(r, other, part)
		}
		return spare >= 0
	}
	return false
}

// fullBucketLocked returns the bucket for a new entry. Marks of the entries that have gone give it nothing.
func (s *shard) fullBucketLocked(now mono.Time) bucket {
	if s.idle(&s.unknown, now) {
		return s.clone(&s.unknown)
	}
	s.full = s.fresh()
	s.inherit(&s.full, &s.unknown)
	return s.full
}

// bucketOfNewKeyLocked returns the bucket that would decide for a key without an entry. It changes no entry.
func (s *shard) bucketOfNewKeyLocked(now mono.Time) *bucket {
	if s.seats || s.idle(&s.unknown, now) || !s.hasRoomLocked(now) {
		return &s.unknown
	}
	s.full = s.fresh()
	return &s.full
}

// hasRoomLocked reports whether roomLocked would find a slot.
func (s *shard) hasRoomLocked(now mono.Time) bool {
	defer func(hand int, overflow uint64) { s.hand, s.overflow = hand, overflow }(s.hand, s.overflow)
	chunks := len(s.chunks)
	bytes := tableBytes(chunks+1) - tableBytes(chunks)
	fits := s.bytes+bytes <= s.limit && s.budget.ForCounts().Fits(bytes+s.reserveFor(bytes))
	return s.used < chunks*chunkLen || fits || s.idleSlotLocked(now) >= 0 || s.coveredSlotLocked(now) >= 0
}

// displaceLocked is enterLocked for a key that brings a debt along. It raises the overflow bucket's debt a little if that makes room.
func (s *shard) displaceLocked(k Key, h uint64, now mono.Time) *entry {
	const mostRaises = 16
	e := s.enterLocked(k, h, now)
	for raises := 0; e == nil && raises < mostRaises && s.decide(&s.rings, &s.unknown, 1, now).OK; raises++ {
		s.overflow++
		s.spend(&s.rings, &s.unknown, 1, now)
		e = s.enterLocked(k, h, now)
	}
	return e
}
