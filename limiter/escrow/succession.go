package escrow

import (
	"math"
	"slices"
)

// This file gives an heir the counts that its formers had at the edit. A key gets them at its next request, or else in the background.

// inheritedAtOnce is how many keys the background copies in choresEvery.
const inheritedAtOnce = 256

// succession is such a copy in progress. A table that has just become shared succeeds itself: its counts go to the peers.
type succession struct {
	from, to *Table
	since    Time
	shard    int
	position uint64
}

func (n *Node) beginSuccession(from, to *Table, now Time) {
	n.successions = append(n.successions, &succession{from: from, to: to, since: now})
	// A small table doesn't wait for a large one.
	slices.SortStableFunc(n.successions, func(a, b *succession) int { return int(a.from.keys.Load() - b.from.keys.Load()) })
	n.listUninherited(to)
	n.nextSuccession = 0
	n.inbox.signal()
}

// listUninherited tells the requests of t which formers they must look at.
func (n *Node) listUninherited(t *Table) {
	var running []*succession
	for _, s := range n.successions {
		if s.to == t && s.from != t {
			running = append(running, s)
		}
	}
	t.uninherited.Store(&running)
}

// inherit gives a key the counts that the background has yet to copy. The caller holds no lock.
func (t *Table) inherit(r *Request) {
	if running := t.uninherited.Load(); running != nil {
		for _, s := range *running {
			t.InheritKey(s.from, r.Key, r.Key, s.since)
		}
	}
}

// continueSuccessions copies further keys if that is due, and returns when to call it again.
func (n *Node) continueSuccessions(now Time) Time {
	if len(n.successions) == 0 {
		return math.MaxInt64
	}
	if now < n.nextSuccession {
		return n.nextSuccession
	}
	var keys []Key
	for copied := 0; copied < inheritedAtOnce && len(n.successions) > 0; copied += len(keys) {
		s := n.successions[0]
		keys = s.appendNextKeys(keys[:0])
		for _, k := range keys {
			if s.from == s.to {
				n.publishInBackground(s.to, k)
			} else {
				n.copyInBackground(s, k, now)
			}
		}
		if s.shard == len(s.from.shards) {
			n.successions = n.successions[1:]
			n.listUninherited(s.to)
		}
	}
	n.excuseFormers()
	n.nextSuccession = now.Add(choresEvery)
	return n.nextSuccession
}

// appendNextKeys appends the keys of the next page.
func (s *succession) appendNextKeys(keys []Key) []Key {
	shard := &s.from.shards[s.shard]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	keys, s.position = shard.packed.appendKeys(keys, s.position)
	if s.position == positions {
		s.position = 0
		s.shard++
	}
	return keys
}

func (n *Node) publishInBackground(t *Table, k Key) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.terms.Load().Shared { // The edit may have been undone.
		s.changeLocked(k, func(e *entry) { n.publishPrivate(s, e) })
	}
}

// copyInBackground publishes only the lines that the peers can't copy from their own former.
func (n *Node) copyInBackground(of *succession, k Key, now Time) {
	lines := of.from.bequeath(k, of.to, of.since)
	if len(lines) == 0 {
		return
	}
	for i := range lines {
		lines[i].version = 0
		if lines[i].origin.is(localBit) {
			lines[i].version = unpublished
		}
	}
	s := of.to.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.borrowHolderLocked(k, lines); e != nil {
		n.mergeAll(s, e, lines, now)
		s.returnLocked(e)
	}
	if !of.to.inUse { // It has been edited again.
		n.noteBequests(of.to, k)
	}
}

// excuseFormers keeps the counts that are in memory twice from using the budget twice. A former must stay until its lines
// expire, because peers may still use it, and the edit may be undone.
func (n *Node) excuseFormers() {
	var excused int64
	counted := map[*Table]bool{}
	for _, heir := range n.tables {
		formers := heir.formers.Load()
		if formers == nil {
			continue
		}
		var retired int64
		for _, t := range *formers {
			if !t.inUse && !counted[t] {
				counted[t] = true
				retired += t.bytes.Load()
			}
		}
		excused += min(retired, heir.bytes.Load())
	}
	if excused == n.excused {
		return
	}
	n.bytes.Add(n.excused - excused)
	n.budget.Add(n.excused - excused)
	n.excused = excused
}
