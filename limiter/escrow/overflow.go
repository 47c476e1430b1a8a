package escrow

import "math/bits"

// This file counts the keys that find no room. Such a key is charged to an overflow key, which it shares with the few others that
// have the same first bits. The number of those bits is its level. Overflow keys are shared and saved like all others.

const (
	keysPerOverflowKey = 8
	lowestLevel        = 10
	highestLevel       = 30

	// The sizes that must fit into a table's memory, in eighths of its present size.
	forKeysOfOthers = 4
	forNewLines     = 7
	forNewKeys      = 9 // leaves room for the overflow keys
	forComfort      = 10
)

// overflowKey returns the key that counts for k at a level: k's first bits, a one, and zeros.
func overflowKey(k Key, level int) Key { return Key{Hi: (k.Hi>>(63-level) | 1) << (63 - level)} }

// levelBit returns 1<<level for an overflow key, or else 0.
func levelBit(k Key) uint32 {
	level := 63 - bits.TrailingZeros64(k.Hi)
	if k.Lo != 0 || level < lowestLevel || level > highestLevel {
		return 0
	}
	return 1 << level
}

// overflowLevel returns the level of a new overflow key. keys includes the overflow keys of the levels in use. Those must not
// raise the level by themselves, because a full table has room for only one level.
func overflowLevel(keys int64, levels uint32) int {
	level := max(bits.Len64(uint64(keys)/keysPerOverflowKey)-1, lowestLevel)
	if inUse := bits.Len32(levels) - 1; level == inUse+1 && keys-int64(levels) < keysPerOverflowKey<<level {
		return inUse
	}
	return min(level, highestLevel)
}

// fits reports whether the table would be within its memory if it had so many eighths of its size.
func (t *Table) fits(eighths int64) bool {
	tm, size := t.terms.Load(), t.bytes.Load()
	more := size*(eighths-8)/8 + keyBytes + logBytes
	if size+more <= tm.MinBytes {
		return true
	}
	// Tables that fill up together can't all count on the same room for their overflow keys.
	siblings := min(tm.Siblings*size, t.node.bytes.Load()-size)
	forSiblings := max(0, siblings*(eighths-8)/8)
	return (tm.MaxBytes == 0 || size+more <= tm.MaxBytes) && t.node.budget.Fits(more+forSiblings+tm.Reserve)
}

// hasRoom reports whether a request may add a key.
func (t *Table) hasRoom() bool { return t.fits(forNewKeys) }

// isSwollen reports whether the lines of its keys have taken the table well beyond its memory.
func (t *Table) isSwollen() bool { return !t.fits(forNewLines) }

// IsNearlyFull reports whether the table has no room to grow by a tenth.
func (t *Table) IsNearlyFull() bool { return !t.Empty() && !t.fits(forComfort) }

// borrowOverflowLocked borrows the entry of k's overflow key with the highest level, or returns nil.
func (s *shard) borrowOverflowLocked(k Key) *entry {
	for levels := s.levels; levels != 0; {
		level := bits.Len32(levels) - 1
		if e := s.borrowLocked(overflowKey(k, level)); e != nil {
			return e
		}
		levels &^= 1 << level
	}
	return nil
}

// payerLocked returns the entry that pays for k: its own, or else that of an overflow key. A key that gets room starts at zero,
// because most of the count that it has shared is not its own.
func (s *shard) payerLocked(k Key) *entry {
	if e := s.useLocked(k); e != nil {
		return e
	}
	t := s.table
	if t.hasRoom() {
		return s.keepLocked(borrowEmpty(k))
	}
	t.overflow.Add(1)
	shared := s.borrowOverflowLocked(k)
	k = overflowKey(k, overflowLevel(t.keys.Load(), s.levels))
	if shared != nil && levelBit(shared.key) >= levelBit(k) {
		return s.keepLocked(shared)
	}
	return s.continueLocked(k, shared)
}

// separateLocked returns k's own entry, or nil if k has no count. A key that has shared its count gets one even without room.
func (s *shard) separateLocked(k Key) *entry {
	if e := s.useLocked(k); e != nil {
		return e
	}
	if shared := s.borrowOverflowLocked(k); shared != nil {
		return s.continueLocked(k, shared)
	}
	return nil
}

// overflowOrigin writes what a key brings along from its overflow key. It is the same on all nodes, so that counts only once.
var overflowOrigin = derive(permanentBit|inheritedBit) &^ sourceBits

// continueLocked adds a key with the count of a borrowed entry, which may be nil, and ends that loan.
func (s *shard) continueLocked(k Key, from *entry) *entry {
	e := s.keepLocked(borrowEmpty(k))
	if from == nil {
		return e
	}
	defer from.release()
	o := overflowOrigin
	if !s.table.terms.Load().Shared {
		o |= localBit
	}
	for i := range from.lines {
		l := &from.lines[i]
		if i == 0 || l.until != from.lines[i-1].until {
			e.lines = append(e.lines, line{origin: o, until: l.until, version: unpublished})
			s.unsavedLocked(e, l.until)
		}
		e.lines[len(e.lines)-1].absorb(l)
	}
	return e
}

// borrowHolderLocked borrows the entry for lines from a disk or a peer, which may be new, or returns nil. They did fit the memory of
// the gateway that wrote them, and dropping them would refill their key. So they may take the table to twice its memory, and lines
// that never end always get an entry.
func (s *shard) borrowHolderLocked(k Key, lines []line) *entry {
	if e := s.borrowLocked(k); e != nil {
		return e
	}
	t := s.table
	isMinor := 4*t.bytes.Load() <= t.node.bytes.Load() // Other tables have taken the memory.
	// At a start, formers are not excused yet, and may take half of what is read.
	mayBeExcused := !t.inUse && t.node.budget.Fits(t.node.excused-(t.node.bytes.Load()+t.node.excused)/2)
	if levelBit(k) != 0 || isMinor || mayBeExcused || t.fits(forKeysOfOthers) {
		return borrowEmpty(k)
	}
	t.overflow.Add(1)
	if len(lines) > 0 && lines[0].until == Endless {
		return borrowEmpty(k)
	}
	return nil
}
