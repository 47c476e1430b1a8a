package escrow

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

const (
	// A key is packed again at the first scan so long after its last use. The shorter time holds for a shard with manyInUse keys in use.
	idleAfter    = 10 * time.Second
	crowdedAfter = time.Second
	manyInUse    = 256

	// A scan for idle keys misses the cache for each key. So between fewInUse and manyInUse keys, a shard is scanned less often.
	fewInUse  = 32
	scanEvery = idleAfter

	// Beyond so many keys in use, a shard packs quiet ones right after their request.
	tooManyInUse = 512

	// An entry with more lines than wideLines is packed between its requests, unless its newest line has over busyUnits.
	wideLines = 4
	busyUnits = 16

	indexBytes = 48 // what an entry takes in its shard's map
)

// shard is a part of a table's keys under one lock, which comes after the node's.
type shard struct {
	mu    sync.Mutex
	table *Table

	packed   pages // all keys; the value of a key in use is out of date
	writers  writers
	earliest Time   // no later than the end of any packed line; 0 if some packed entry may have none
	levels   uint32 // a bit for each level at which it has had an overflow key

	entries   map[Key]*entry // keys in use
	mostInUse int            // largest size of that map
	inUse     int64          // heap of its entries at the last release
	scanned   Time           // time of the last release
	listed    bool           // in the node's list of shards that have keys in use

	dirty             []*entry // those to publish at the next report
	unsaved, uncopied []Key

	evictions                  uint64
	allowed, refused, refunded atomic.Uint64
}

// entry is one key's count.
type entry struct {
	key    Key
	lines  []line      // in the order of until
	claims []peerClaim // of the peers that have one
	share  *share      // this node's part; nil while it is the standing allowance, with nothing to report
	open   int64       // units that may still come back here

	sum    int64 // of the lines that count
	sumFor Time  // the Request.Until that sum is for; 0: none

	version          uint64 // its place in the log; 0: it has none
	unsavedFrom      Time   // the earliest period that has changed since the last save; 0: none
	allowed, refused uint32
	resets           uint32 // how often a reset has forgiven this node's units
	bequeathedTo     uint16 // the tag of a table that has the lines as they are
	uncopied         bool   // it is in its shard's list of that name

	borrowed bool  // whether it is a copy of a packed entry
	idle     uint8 // releases since its last use
}

// isQuiet reports whether packing would keep all of e.
func (e *entry) isQuiet() bool { return e.share == nil && e.open == 0 && len(e.claims) == 0 }

// isBulky reports whether e takes much memory for its few requests.
func (e *entry) isBulky(tm *terms) bool {
	return tm.Kind == Sliding && len(e.lines) > wideLines && e.lines[len(e.lines)-1].spent <= busyUnits
}

func (e *entry) bytes() int64 {
	size := indexBytes + unsafe.Sizeof(*e)
	size += uintptr(cap(e.lines)) * unsafe.Sizeof(line{})
	size += uintptr(cap(e.claims)) * unsafe.Sizeof(peerClaim{})
	if e.share != nil {
		size += unsafe.Sizeof(*e.share)
	}
	return int64(size)
}

var copies = sync.Pool{New: func() any { return new(entry) }}

// borrowEmpty returns the entry of a key that the shard doesn't have yet.
func borrowEmpty(k Key) *entry {
	e := copies.Get().(*entry)
	*e = entry{key: k, lines: e.lines[:0], borrowed: true}
	return e
}

// borrowLocked returns k's entry or nil, and leaves a packed key packed. Call release, returnLocked or keepLocked before unlocking.
// Only the last of these allows a share, a claim or open units.
func (s *shard) borrowLocked(k Key) *entry {
	if e := s.entries[k]; e != nil {
		return e
	}
	value := s.packed.get(k)
	if value == nil {
		return nil
	}
	e := borrowEmpty(k)
	s.writers.unpack(value, e)
	return e
}

// release ends the loan of an entry that has not changed. e may be nil.
func (e *entry) release() {
	if e != nil && e.borrowed {
		copies.Put(e)
	}
}

// returnLocked ends the loan of an entry that may have changed.
func (s *shard) returnLocked(e *entry) {
	if e.borrowed {
		s.packLocked(e)
		e.release()
	}
}

// keepLocked ends the loan of an entry, which may be nil, and returns it as one in use.
func (s *shard) keepLocked(e *entry) *entry {
	if e == nil {
		return nil
	}
	e.idle = 0
	if !e.borrowed {
		return e
	}
	kept := new(*e)
	kept.borrowed = false
	kept.lines = append(make([]line, 0, len(e.lines)+1), e.lines...)
	e.release()
	if s.packed.get(kept.key) == nil {
		s.putLocked(kept.key, placeholder)
	}
	if s.entries == nil {
		s.entries = map[Key]*entry{}
	}
	s.entries[kept.key] = kept
	if !s.listed {
		s.listed = true
		s.table.node.inbox.addShard(s)
	}
	return kept
}

// placeholder takes the room of a packed entry with one line, for a new key that is still in use.
var placeholder = make([]byte, 17)

// useLocked returns k's entry as one in use, or nil.
func (s *shard) useLocked(k Key) *entry { return s.keepLocked(s.borrowLocked(k)) }

// changeLocked calls change with k's entry, if there is one.
func (s *shard) changeLocked(k Key, change func(*entry)) {
	if e := s.borrowLocked(k); e != nil {
		change(e)
		s.returnLocked(e)
	}
}

func (s *shard) packLocked(e *entry) {
	if len(e.lines) == 0 {
		s.earliest = 0
	} else {
		s.earliest = min(s.earliest, e.lines[0].until)
	}
	s.putLocked(e.key, s.writers.pack(make([]byte, 0, 512), e))
}

// putLocked is pages.put, and charges the budget.
func (s *shard) putLocked(k Key, value []byte) {
	before := s.packed
	s.packed.put(k, value)
	added := int64(s.packed.keys - before.keys)
	s.table.account(s.packed.bytes - before.bytes + added*logBytes)
	if added == 0 {
		return
	}
	s.table.keys.Add(added)
	s.levels |= levelBit(k)
	if s.packed.keys == 0 {
		s.writers = nil
		s.levels = 0
		s.earliest = math.MaxInt64
	}
}

// isWorthKeepingLocked reports whether e should stay in use after a request. Most keys of a flood never get a second one.
func (s *shard) isWorthKeepingLocked(e *entry) bool {
	isRepeated := e.allowed > 1 || e.refused > 0
	return isRepeated && len(s.entries) <= tooManyInUse
}

// restLocked packs an entry in use if it is quiet.
func (s *shard) restLocked(e *entry) {
	if e.isQuiet() {
		s.packLocked(e)
		delete(s.entries, e.key)
	}
}

// releaseIdleLocked packs the keys that are no longer in use.
func (s *shard) releaseIdleLocked(now Time) {
	tm := s.table.terms.Load()
	timeout := idleAfter
	if len(s.entries) > manyInUse {
		timeout = crowdedAfter
	} else if len(s.entries) > fewInUse && now.Sub(s.scanned) < scanEvery {
		return
	}
	passed := uint8(min(max(now.Sub(s.scanned), releaseEvery), idleAfter) / releaseEvery)
	s.scanned = now
	s.mostInUse = max(s.mostInUse, len(s.entries))
	s.inUse = 0
	for _, e := range s.entries {
		e.trim(tm, now)
		if own := e.share; own != nil && now.Sub(max(own.latest.Now, own.cutAt)) >= timeout {
			s.releaseShareLocked(e)
		}
		if e.idle > 0 { // It was not used during the releases that were skipped either.
			e.idle += passed - 1
		}
		if e.isQuiet() && (time.Duration(e.idle)*releaseEvery >= timeout || e.isBulky(tm)) {
			s.restLocked(e)
			continue
		}
		e.idle = min(e.idle+1, uint8(idleAfter/releaseEvery))
		s.inUse += e.bytes()
	}
	if len(s.entries) <= s.mostInUse/4 { // A map never shrinks by itself.
		s.entries = maps.Collect(maps.All(s.entries))
		s.mostInUse = len(s.entries)
		s.dirty = slices.Concat(s.dirty)
	}
}

// walkLocked calls visit for at least so many keys from a position on, and returns their number and the position after them.
// visit must end the entry's loan.
func (s *shard) walkLocked(from uint64, least int, visit func(*entry)) (visited int, next uint64) {
	var keys []Key
	for next = from; next < positions && visited < least; visited += len(keys) {
		keys, next = s.packed.appendKeys(keys[:0], next)
		for _, k := range keys {
			visit(s.borrowLocked(k))
		}
	}
	return visited, next
}
