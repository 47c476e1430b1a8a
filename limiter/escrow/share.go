package escrow

import "sync"

// standingAllowance in a claim stands for the table's standing allowance.
const standingAllowance = -1

// claim is what an origin says about a key besides its lines.
type claim struct {
	allowance int64
	open      int64
	need      int64  // units that requests wait for; they are part of allowance
	ticket    uint64 // of the oldest of those requests
	asks      uint64 // the round that wants the peers to cut their allowances; 0: none
}

// spare is the part of the allowance that no request waits for.
func (c *claim) spare() int64 { return max(0, c.allowance-c.need) }

// noClaim is the claim of a key that has no share.
var noClaim = claim{allowance: standingAllowance}

type peerClaim struct {
	claim
	from *stream
}

// share is this node's part in a key that it is spending.
type share struct {
	room      int64 // what it may spend now
	next      int64 // what it may spend once the round has ended
	low       int64 // with less room than this, the next round begins at once
	published claim
	round     uint64 // the version that the peers are to confirm; 0: no round is running
	waiters   []*Waiter
	prepared  int64   // units that requests are about to take; see Table.Prepare
	latest    Request // gives the limit and the period
	cutAt     Time    // when a peer last asked

	awaited bool // requests were waiting when the running round began
	tight   bool // the standing allowance does not suit the key
	dirty   bool // something is to be published
	urgent  bool // it should not wait for the next report
}

func (own *share) use(units int64) {
	own.room = add(own.room, -units)
	own.next = add(own.next, -units)
}

// waiting returns the units that requests are waiting for.
func (own *share) waiting() (units int64) {
	for _, w := range own.waiters {
		units = add(units, w.request.Units)
	}
	return units
}

// mayBeginRound reports whether no round is running, or only one that is of no use to the request that has just begun to wait.
func (own *share) mayBeginRound() bool {
	if own.round == 0 {
		return true
	}
	return !own.awaited && len(own.waiters) > 0 && own.next < own.waiters[0].request.Units
}

// lower fits the share into an allowance that is being published.
func (own *share) lower(allowance int64) {
	own.room = min(own.room, allowance)
	own.next = min(own.next, allowance)
	own.low = min(own.low, allowance/2)
}

var shares = sync.Pool{New: func() any { return new(share) }}

// shareLocked returns this node's share of a key, which begins as the standing allowance.
func (s *shard) shareLocked(e *entry, tm *terms) *share {
	if e.share != nil {
		return e.share
	}
	e.share = shares.Get().(*share)
	*e.share = share{room: tm.standing, low: tm.standing / 2, published: noClaim}
	return e.share
}

// dirtyLocked has the next report publish a key.
func (s *shard) dirtyLocked(e *entry) {
	if !e.share.dirty {
		e.share.dirty = true
		s.dirty = append(s.dirty, e)
	}
}

// hurryLocked has a key published as soon as a round for it may begin.
func (s *shard) hurryLocked(e *entry) {
	s.dirtyLocked(e)
	own := e.share
	isQueued := own.urgent && own.round == 0
	if !isQueued && own.mayBeginRound() {
		s.table.node.inbox.addUrgent(item{shard: s, entry: e})
	}
	own.urgent = true
}

// releaseShareLocked returns an idle key to the standing allowance, and frees its share once the peers have confirmed that.
func (s *shard) releaseShareLocked(e *entry) {
	own := e.share
	busy := own.dirty || own.round != 0 || len(own.waiters) > 0 || e.open > 0 || own.prepared > 0
	switch {
	case busy:
	case own.published != noClaim:
		own.tight = false
		s.dirtyLocked(e)
	default:
		e.share = nil
		shares.Put(own)
	}
}

// item refers to an entry from outside its shard.
type item struct {
	shard   *shard
	entry   *entry
	version uint64
}

// inbox passes work from requests to the node, whose lock they don't take.
type inbox struct {
	mu     sync.Mutex
	shards []*shard // that have got keys in use
	urgent []item
	wake   chan struct{} // has room for one
}

func (in *inbox) addShard(s *shard) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.shards = append(in.shards, s)
}

func (in *inbox) addUrgent(it item) {
	in.mu.Lock()
	in.urgent = append(in.urgent, it)
	in.mu.Unlock()
	in.signal()
}

func (in *inbox) signal() {
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

// take appends what has arrived to the given lists.
func (in *inbox) take(shards *[]*shard, urgent *[]item) {
	in.mu.Lock()
	defer in.mu.Unlock()
	*shards = append(*shards, in.shards...)
	*urgent = append(*urgent, in.urgent...)
	clear(in.urgent)
	in.shards, in.urgent = in.shards[:0], in.urgent[:0]
}
