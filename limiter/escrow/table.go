package escrow

import (
	"math"
	"sync/atomic"
)

// Kind says which units count.
type Kind uint8

// The kinds of tables.
const (
	Fixed      Kind = iota // those of the request's period
	Sliding                // those that have not expired
	Concurrent             // those that are open
)

const shardBits = 6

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
	number   uint32 // its name in the log
	tag      uint16 // marks its lines in its heirs; never 0
	node     *Node
	terms    atomic.Pointer[terms]
	bytes    atomic.Int64 // of its packed keys and their log items
	keys     atomic.Int64
	overflow atomic.Uint64
	excess   atomic.Int64
	unsaved  atomic.Bool // some shard has unsaved entries
	shards   [1 << shardBits]shard

	// Requests that began before an edit still correct their costs in the table of that time.
	formers     atomic.Pointer[[]*Table]      // those that it has inherited from
	uninherited atomic.Pointer[[]*succession] // copies from them that have not ended
	inheritedAt atomic.Int64                  // the Time at which an heir took its counts; 0: it has no heir

	// Guarded by the node's lock.
	inUse           bool
	families        []uint64 // that it inherits from, its own first
	fetched         Time     // when Node.Table last returned it
	standingVersion uint64   // at which terms.announced was logged
}

// Use says how a gateway uses a table.
type Use struct {
	Kind        Kind
	Shared      bool
	Volatile    bool      // the lines are not saved
	SavedAtStop bool      // the lines are saved only after Node.SaveAll
	Limit       int64     // the usual limit of its requests, which sizes the standing allowance
	Lenient     bool      // requests may spend the allowance of a lost or late peer
	MaxBytes    int64     // keys beyond this share a count with others; 0 leaves it to the Budget
	Reserve     int64     // bytes of the Budget that new keys leave to other tables
	Siblings    int64     // other tables that the same flood of keys can fill
	MinBytes    int64     // bytes that it may take even if other tables have exceeded the Budget
	Freed       func(Key) // called without a lock when a peer closes open units; may be nil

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

func newTable(n *Node, id uint64) *Table {
	n.lastTable++
	t := &Table{id: id, number: n.lastTable & tableMask, tag: uint16(derive(0, id)) | 1, node: n}
	t.terms.Store(&terms{members: 1})
	for i := range t.shards {
		t.shards[i].table = t
		t.shards[i].packed.seed = n.run.Load()
	}
	return t
}

// shard goes by the key's first bits, so that a shard's keys are neighbours on disk.
func (t *Table) shard(k Key) *shard { return &t.shards[k.Hi>>(64-shardBits)] }

func (t *Table) account(bytes int64) {
	if bytes != 0 {
		t.bytes.Add(bytes)
		t.node.bytes.Add(bytes)
		t.node.budget.Add(bytes)
	}
}

// each calls visit for every entry, which may be borrowed, with its shard locked.
func (t *Table) each(visit func(*shard, *entry)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		s.walkLocked(0, math.MaxInt, func(e *entry) {
			visit(s, e)
			s.returnLocked(e)
		})
		s.mu.Unlock()
	}
}

// ID returns the number that names the table in the fleet and on disk.
func (t *Table) ID() uint64 { return t.id }

// Empty reports whether the table has no keys.
func (t *Table) Empty() bool { return t.keys.Load() == 0 }
