package keyowner

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"weir/internal/base/mono"
)

// This file decides the usual requests for a rate or for permits in parallel: those that need no answer or recall. They hold the
// node's lock for reading, and that of their key's shard. Their reports and permits wait in the shard. Node.lock takes those
// over before anything else happens, so the records keep their order, and no other decision misses them.

const shardCount = 32

func shardOf(k Key) int { return int((k.Hi ^ k.Lo) % shardCount) }

type shards struct {
	queued atomic.Uint32 // a bit for each shard that has something for the node
	all    [shardCount]shard
}

type shard struct {
	mu      sync.Mutex
	reports []report
	opened  []*charge // permits that the node has yet to register
	closed  []*charge // registered permits that it has yet to close
	_       [48]byte  // rest of two cache lines
}

// report holds final units that the estimate and the allowance already count.
type report struct {
	table *Table
	owner *Link
	key   Key
	terms Terms
	spend Spend
}

// outcome is the result of trySharded.
type outcome uint8

const (
	needsNode outcome = iota // nothing is spent, and the request needs the node's lock
	needsOwner
	isDecided
)

// trySharded is Try under a shard's lock.
func (t *Table) trySharded(r *Request) (d Decision, h Hold, result outcome) {
	if (t.ledger != nil && r.Open) || !r.spends() {
		return d, h, needsNode
	}
	n := t.node
	s := n.lockShard(r)
	defer n.unlockShard(s)
	if n.health.hasStalled(r.Now) {
		return d, h, needsNode
	}
	l := n.rounds.route(r.Key)
	switch {
	case l != n.self:
		d, result = t.judgeBorrowed(l, r)
	case t.ledger == nil:
		d, result = t.judgeOwnedPermits(r)
	default:
		d, result = t.spendOwned(r)
	}
	if result != isDecided || !d.OK {
		return d, h, result
	}
	r.Tentative = false // No request will be refused for these units.
	h = t.newHold(r, d)
	if t.ledger == nil {
		s.open(h.charge)
	} else if l != n.self {
		s.report(t, l, r)
	}
	return d, h, result
}

// judgeBorrowed decides a request for another gateway's key, if its report can wait for the next batch. It spends nothing.
func (t *Table) judgeBorrowed(owner *Link, r *Request) (Decision, outcome) {
	d, room, decided := t.judgeLocally(owner, r)
	switch {
	case !decided:
		return d, needsOwner
	case room == 0:
		return d, isDecided
	case !t.node.hasBatch(r.Now) || reportUrgency(r, d, room, r.Terms.allowance(owner.status.members)) == atOnce:
		return d, needsNode
	}
	return d, isDecided
}

// hasBatch reports whether a step will soon take over what waits in the shards.
func (n *Node) hasBatch(now mono.Time) bool { return now.Add(batchEvery) < n.busyUntil }

// report spends final units of another gateway's key.
func (s *shard) report(t *Table, owner *Link, r *Request) {
	spend := Spend{At: r.Now, Units: r.Units}
	t.unconfirmed.add(r.Key, r.Units)
	t.ledger.Spend(r.Key, r.Terms, spend, nil, r.Now)
	s.reports = append(s.reports, report{table: t, owner: owner, key: r.Key, terms: r.Terms, spend: spend})
	t.node.shards.noteQueued(r.Key)
}

func (s *shards) noteQueued(k Key) {
	if bit := uint32(1) << shardOf(k); s.queued.Load()&bit == 0 {
		s.queued.Or(bit)
	}
}

// spendOwned charges a key of this gateway if that leaves it too full for a recall or for news. See owner.judge and
// owner.noteSpent.
func (t *Table) spendOwned(r *Request) (Decision, outcome) {
	members := t.node.rounds.lendsTo
	if r.Units > r.Terms.allowance(members) || t.owner.accounts[r.Key] != nil || t.node.rounds.copies.isActive {
		return Decision{}, needsNode
	}
	d, kept := t.ledger.Decide(r.Key, r.Terms, r.Units, r.Now)
	isCovered := d.OK && d.Wait == 0 && d.Left >= r.Terms.reserve(members)
	if !kept || !isCovered || r.Terms.Burst-d.Left >= newsUnits(r.Terms) {
		return d, needsNode
	}
	t.ledger.Spend(r.Key, r.Terms, Spend{At: r.Now, Units: r.Units}, nil, r.Now)
	return d, isDecided
}

// lockShard begins an operation that reads the node, and changes only the request's key. It sets r.Now as lock would.
func (n *Node) lockShard(r *Request) *shard {
	n.mu.RLock()
	s := &n.shards.all[shardOf(r.Key)]
	s.mu.Lock()
	r.Now = n.advanceClock(r.Now)
	return s
}

func (n *Node) unlockShard(s *shard) {
	s.mu.Unlock()
	n.mu.RUnlock()
}

// emptyShards moves the shards' reports to their links, and takes over their permits.
func (n *Node) emptyShards(now mono.Time) {
	if n.shards.queued.Load() == 0 {
		return
	}
	rec := record{kind: kindSpent}
	for queued := n.shards.queued.Swap(0); queued != 0; queued &= queued - 1 {
		s := &n.shards.all[bits.TrailingZeros32(queued)]
		for i := range s.reports {
			r := &s.reports[i]
			rec.table = r.table.id
			rec.terms = r.terms
			rec.key = r.key
			rec.units, rec.at = r.spend.Units, r.spend.At
			n.send(r.owner, &rec, batched, now)
			r.owner.await(confirmation{kind: kindSpent, table: r.table, key: r.key, units: rec.units})
		}
		clear(s.reports)
		s.reports = s.reports[:0]
		n.takePermits(s, now)
	}
	n.runLoopback(now)
}

// unitsByKey is a map with one part for each shard. The zero value is empty.
type unitsByKey [shardCount]map[Key]int64

func (m *unitsByKey) of(k Key) int64 { return m[shardOf(k)][k] }

func (m *unitsByKey) add(k Key, units int64) {
	i := shardOf(k)
	switch sum := m[i][k] + units; {
	case sum == 0:
		delete(m[i], k)
	case m[i] == nil:
		m[i] = map[Key]int64{k: sum}
	default:
		m[i][k] = sum
	}
}

func (m *unitsByKey) len() (keys int) {
	for _, part := range m {
		keys += len(part)
	}
	return keys
}
