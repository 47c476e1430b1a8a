package escrow

import (
	"sync"
	"sync/atomic"
	"unsafe"
)

// Kind says which units count.
type Kind uint8

// The kinds of tables.
const (
	Fixed      Kind = iota // those of the request's period
	Sliding                // those that have not expired
	Concurrent             // those that are open
)

const (
	shardBits  = 6
	indexBytes = 64 // what an entry takes in its shard's map and in the log
	evictTries = 16 // entries that a new key looks at for an empty one when memory is full
)

// Budget limits the memory of all tables together.
type Budget interface {
	Fits(bytes int64) bool
	Add(bytes int64) // negative when memory is freed
}

// Table holds the counts of one policy. It is safe for concurrent use.
//
// A node also keeps the tables that it only hears of, and those of policies that were removed, until their lines expire.
type Table struct {
	id       uint64
	tag      uint16 // marks its lines in its heirs; never 0
	node     *Node
	terms    atomic.Pointer[terms]
	bytes    atomic.Int64
	keys     atomic.Int64
	overflow atomic.Uint64
	excess   atomic.Int64
	unsaved  atomic.Bool // some shard has unsaved entries
	shards   [1 << shardBits]shard

	// Requests that began before an edit still correct their costs in the table of that time.
	formers     atomic.Pointer[[]*Table] // those that it has inherited from
	inheritedAt atomic.Int64             // the Time at which an heir took its counts; 0: it has no heir

	// Guarded by the node's lock.
	inUse           bool
	families        []uint64 // that it inherits from, its own first
	fetched         Time     // when Node.Table last returned it
	standingVersion uint64   // at which terms.announced was logged
}

// Use says how a gateway uses a table.
type Use struct {
	Kind     Kind
	Shared   bool
	Volatile bool      // the lines are not saved
	Limit    int64     // the usual limit of its requests, which sizes the standing allowance
	Lenient  bool      // requests may spend the allowance of a lost or late peer
	MaxBytes int64     // keys beyond this share a count with others; 0 leaves it to the Budget
	Freed    func(Key) // called without a lock when a peer closes open units; may be nil

	// The table inherits the counts of the other tables of its family, and of the families of Formers. Convert says until when units
	// count that did so until then in a table with other PeriodBits. It must be a pure function.
	Formers []uint64
	Convert func(periods uint64, until Time) Time
}

// terms are what a request must know about its table. They are replaced as a whole.
type terms struct {
	Use
	members   int64             // gateways, including this one
	announced int64             // this node's standing allowance, as published
	standing  int64             // the part of it that the peers have confirmed
	others    map[*stream]int64 // the standing allowance of each live peer
	othersSum int64
}

// shard is a part of a table's keys under one lock, which comes after the node's.
type shard struct {
	mu       sync.Mutex
	table    *Table
	entries  map[Key]*entry
	active   []*entry // those with a share
	dirty    []*entry // those to publish at the next report
	unsaved  []*entry
	uncopied []*entry
	listed   bool // in the node's list of shards that have active entries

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

	resets           uint32 // how often a reset has forgiven this node's units
	bequeathedTo     uint16 // the tag of a table that has the lines as they are
	uncopied         bool   // it is in its shard's list of that name
	version          uint64 // its place in the log; 0: it has none
	unsavedFrom      Time   // the earliest period that has changed since the last save; 0: none
	allowed, refused uint32
}

// bytes is what e takes of the budget. A shard's overflow entry is needed when the budget is used up, so it belongs to the table's
// fixed size, like the shard.
func (e *entry) bytes() int64 {
	if e.key == overflowKey(e.key) {
		return 0
	}
	size := indexBytes + unsafe.Sizeof(*e)
	size += uintptr(cap(e.lines)) * unsafe.Sizeof(line{})
	size += uintptr(cap(e.claims)) * unsafe.Sizeof(peerClaim{})
	if e.share != nil {
		size += unsafe.Sizeof(*e.share)
	}
	return int64(size)
}

func newTable(n *Node, id uint64) *Table {
	t := &Table{id: id, tag: uint16(derive(0, id)) | 1, node: n}
	t.terms.Store(&terms{members: 1})
	for i := range t.shards {
		t.shards[i].table = t
	}
	return t
}

// shard goes by the key's first bits, so that a shard's keys are neighbours on disk.
func (t *Table) shard(k Key) *shard { return &t.shards[k.Hi>>(64-shardBits)] }

// overflowKey returns the key that counts for all keys of k's shard that find no room.
func overflowKey(k Key) Key { return Key{Hi: k.Hi >> (64 - shardBits) << (64 - shardBits)} }

func (t *Table) account(bytes int64) {
	if bytes != 0 {
		t.bytes.Add(bytes)
		t.node.budget.Add(bytes)
	}
}

// hasRoom reports whether there is memory for one more key.
func (t *Table) hasRoom() bool {
	const keyBytes = int64(indexBytes + unsafe.Sizeof(entry{}) + unsafe.Sizeof(line{}) + unsafe.Sizeof(share{}))
	most := t.terms.Load().MaxBytes
	return (most == 0 || t.bytes.Load()+keyBytes <= most) && t.node.budget.Fits(keyBytes)
}

// entryLocked returns k's entry, which it creates if there is room. Otherwise it returns nil.
func (s *shard) entryLocked(k Key) *entry {
	if e := s.entries[k]; e != nil {
		return e
	}
	if k != overflowKey(k) && !s.table.hasRoom() && !s.evictLocked() {
		s.table.overflow.Add(1)
		return nil
	}
	return s.addLocked(k)
}

// holderLocked is entryLocked for lines from a disk or a peer. Lines that never end get an entry even beyond the budget, because
// dropping them would refill the key for good. They did fit the budget of the gateway that wrote them.
func (s *shard) holderLocked(k Key, lines []line) *entry {
	e := s.entryLocked(k)
	if e == nil && len(lines) > 0 && lines[0].until == Endless {
		return s.addLocked(k)
	}
	return e
}

func (s *shard) addLocked(k Key) *entry {
	if s.entries == nil {
		s.entries = map[Key]*entry{}
	}
	e := &entry{key: k}
	s.entries[k] = e
	s.table.keys.Add(1)
	s.table.account(e.bytes())
	return e
}

// payerLocked returns the entry that pays for k: its own, or else the shard's overflow entry.
func (s *shard) payerLocked(k Key) *entry {
	if e := s.entryLocked(k); e != nil {
		return e
	}
	return s.entryLocked(overflowKey(k))
}

// evictLocked removes one entry that holds nothing, if it finds one soon.
func (s *shard) evictLocked() bool {
	tries := evictTries
	for _, e := range s.entries {
		if s.removeIfEmptyLocked(e) {
			return true
		}
		if tries--; tries == 0 {
			break
		}
	}
	return false
}

// removeIfEmptyLocked removes an entry that holds nothing, unless a peer has yet to learn that its claim is gone.
func (s *shard) removeIfEmptyLocked(e *entry) bool {
	holds := len(e.lines) > 0 || len(e.claims) > 0 || e.share != nil || e.open > 0
	if holds || e.version > s.table.node.delivered.Load() {
		return false
	}
	delete(s.entries, e.key)
	e.version = 0
	s.evictions++
	s.table.keys.Add(-1)
	s.table.account(-e.bytes())
	return true
}

// each calls visit for every entry, with its shard locked.
func (t *Table) each(visit func(*shard, *entry)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for _, e := range s.entries {
			visit(s, e)
		}
		s.mu.Unlock()
	}
}

// ID returns the number that names the table in the fleet and on disk.
func (t *Table) ID() uint64 { return t.id }

// Empty reports whether the table has no keys.
func (t *Table) Empty() bool { return t.keys.Load() == 0 }
