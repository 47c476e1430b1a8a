package escrow

import (
	"math"
	"slices"
	"time"
)

const (
	// Grace is how long a line outlives its period, for the gateways whose clocks are behind.
	Grace = 30 * time.Second

	sweepEvery    = 10 * time.Second
	foldEvery     = 250 * time.Millisecond
	choresEvery   = 10 * time.Millisecond
	choresAtOnce  = 2000             // keys; more would delay the rounds behind them in the log
	choresAlone   = 50_000           // the same without peers
	keepEmpty     = 16               // a shard keeps so many keys without a count, for their Decisions
	keepUnusedFor = 10 * time.Minute // a table that was fetched may be installed for so long
)

func expired(until, now Time) bool { return until <= now.Add(-Grace) }

// chores is the state of the sweep, which visits all keys a few at a time. It drops what has expired, passes on the lines of
// dropped peers, and folds.
type chores struct {
	relay []origin // for the next sweep

	tables   []*Table // that the running sweep has yet to finish
	shard    int      // the next one of tables[0]
	position uint64   // the next one in that shard
	relaying []origin
	fold     origin

	nextSweep, nextFold, nextVisit Time
}

// doChores continues or begins a sweep, and returns when to call it again.
func (n *Node) doChores(now Time) Time {
	c := &n.chores
	if len(c.tables) == 0 && !n.beginSweep(now) {
		return math.MaxInt64
	}
	if now < c.nextVisit {
		return c.nextVisit
	}
	most := choresAtOnce
	if len(n.peers) == 0 {
		most = choresAlone
	}
	for visited := 0; visited < most && len(c.tables) > 0; {
		visited += 1 + n.sweep(&c.tables[0].shards[c.shard], most-visited, now)
		if c.position < positions {
			break
		}
		c.position = 0
		c.shard++
		if c.shard == 1<<shardBits {
			c.shard = 0
			c.tables = c.tables[1:]
		}
	}
	c.nextVisit = now.Add(choresEvery)
	return c.nextVisit
}

func (n *Node) beginSweep(now Time) bool {
	c := &n.chores
	c.fold = 0
	if len(c.relay) == 0 && now >= c.nextFold {
		c.nextFold = now.Add(foldEvery)
		if n.leads() {
			c.fold = n.newFold(now)
		}
	}
	if c.fold == 0 && len(c.relay) == 0 && now < c.nextSweep {
		return false
	}
	c.nextSweep = now.Add(sweepEvery)
	c.relaying, c.relay = c.relay, nil
	n.roster.forget(now)
	n.tables = slices.DeleteFunc(n.tables, func(t *Table) bool {
		unused := !t.inUse && t.Empty() && now.Sub(t.fetched) > keepUnusedFor && t.standingVersion <= n.delivered.Load()
		if unused {
			delete(n.byID, t.id)
			delete(n.byNumber, t.number)
		}
		return unused
	})
	for _, t := range n.tables {
		if !t.Empty() {
			c.tables = append(c.tables, t)
		}
	}
	return len(c.tables) > 0
}

// sweep visits about so many further keys of a shard, and returns their number.
func (n *Node) sweep(s *shard, keys int, now Time) (visited int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &n.chores
	if c.position == 0 {
		if c.fold == 0 && len(c.relaying) == 0 && !expired(s.earliest, now) {
			c.position = positions
			return 0
		}
		s.earliest = math.MaxInt64
	}
	tm := s.table.terms.Load()
	for _, copying := range n.successions {
		if copying.from == s.table { // Its lines may count for longer in the heir.
			now = min(now, copying.since)
		}
	}
	visited, c.position = s.walkLocked(c.position, keys, func(e *entry) {
		e.trim(tm, now)
		n.relay(s, e)
		n.fold(s, e)

		// A peer may have yet to learn that the claim of an empty key is gone.
		isEmpty := len(e.lines) == 0 && e.isQuiet() && e.version <= n.delivered.Load()
		if isEmpty && (s.packed.keys > keepEmpty || !s.table.inUse) {
			n.remove(s, e)
		} else {
			s.returnLocked(e)
		}
	})
	return visited
}

// remove removes a key, and ends its entry's loan.
func (n *Node) remove(s *shard, e *entry) {
	n.log.remove(e.version)
	delete(s.entries, e.key)
	s.putLocked(e.key, nil)
	s.evictions++
	e.release()
}

// trim drops a key's expired lines, and the claims of peers that are gone.
func (e *entry) trim(tm *terms, now Time) {
	if len(e.lines) > 0 && expired(e.lines[0].until, now) {
		e.lines = slices.Delete(e.lines, 0, e.after(now.Add(-Grace)))
	}
	e.claims = slices.DeleteFunc(e.claims, func(c peerClaim) bool {
		_, live := tm.others[c.from]
		return !live
	})
	if len(e.claims) == 0 {
		e.claims = nil
	}
}

// relayNow passes on the lines of all peers that are gone or silent, without waiting for a sweep.
func (n *Node) relayNow() {
	c := &n.chores
	c.relaying = append(c.relaying, c.relay...)
	for _, p := range n.peers {
		if p.in.silent && p.state != left {
			c.relaying = append(c.relaying, p.origin)
		}
	}
	if len(c.relaying) == 0 {
		return
	}
	for _, t := range n.tables {
		t.each(n.relay)
	}
}

// relay publishes a key's lines of peers that may not have reached everybody.
func (n *Node) relay(s *shard, e *entry) {
	found := false
	for i := range e.lines {
		if l := &e.lines[i]; slices.Contains(n.chores.relaying, l.origin) {
			l.version = unpublished
			found = true
		}
	}
	if found {
		n.publish(s, e)
	}
}

// fold replaces the lines that the sweep's fold covers by their sum, in each period that has several.
func (n *Node) fold(s *shard, e *entry) {
	fold := n.chores.fold
	if fold == 0 {
		return
	}
	covered := n.roster.cover(fold)
	changed := false
	for i := 0; i < len(e.lines); {
		sum := line{origin: fold, until: e.lines[i].until, version: unpublished}
		parts := 0
		for _, l := range e.period(sum.until) {
			if covered[l.origin] {
				sum.absorb(&l)
				parts++
			}
		}
		if parts > 1 && s.mergeLocked(e, sum) {
			changed = true
		}
		i = e.after(sum.until)
	}
	if changed {
		n.publish(s, e)
	}
}
