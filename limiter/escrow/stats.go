package escrow

import (
	"math"
	"slices"
)

// Stats are a table's counters and size.
type Stats struct {
	Allowed, Refused, Refunded uint64
	Overflow                   uint64 // charges and peers' reports that found no room
	Evictions                  uint64 // keys that were removed after their count had ended
	Keys, Bytes                int64
}

// Stats returns the table's counters and size.
func (t *Table) Stats() Stats {
	st := Stats{Keys: t.keys.Load(), Bytes: t.bytes.Load(), Overflow: t.Overflow()}
	for i := range t.shards {
		s := &t.shards[i]
		st.Allowed += s.allowed.Load()
		st.Refused += s.refused.Load()
		st.Refunded += s.refunded.Load()
		s.mu.Lock()
		st.Evictions += s.evictions
		st.Bytes += s.inUse
		s.mu.Unlock()
	}
	return st
}

// Overflow returns Stats.Overflow without taking a lock.
func (t *Table) Overflow() uint64 { return t.overflow.Load() }

// Excess returns the most by which a refused request has found its count beyond the limit, as after a split or an overdraft.
func (t *Table) Excess() int64 { return t.excess.Load() }

// Decided adds a request's final outcome to the Stats. It is apart from Take, because another limit may still refuse the request.
func (t *Table) Decided(k Key, allowed bool) {
	if s := t.shard(k); allowed {
		s.allowed.Add(1)
	} else {
		s.refused.Add(1)
	}
}

// Refunded adds to the Stats that an allowed request was refunded.
func (t *Table) Refunded(k Key) { t.shard(k).refunded.Add(1) }

// Retried takes a refusal out of the Stats and the key's Decisions, because its request tries again.
func (t *Table) Retried(k Key) {
	s := t.shard(k)
	s.refused.Add(math.MaxUint64)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changeLocked(k, func(e *entry) { e.refused -= min(e.refused, 1) })
}

// Note adds to k's Decisions one that was made elsewhere.
func (t *Table) Note(k Key, allowed bool) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries[k] != nil || t.hasRoom() {
		s.payerLocked(k).note(allowed)
	}
}

// Decisions returns how many of k's requests this node has allowed and refused, or false if it knows nothing of k.
func (t *Table) Decisions(k Key) (allowed, refused uint32, ok bool) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.borrowLocked(k); e != nil {
		defer e.release()
		return e.allowed, e.refused, true
	}
	return 0, 0, false
}

func (e *entry) note(allowed bool) {
	n := &e.refused
	if allowed {
		n = &e.allowed
	}
	if *n < math.MaxUint32 {
		*n++
	}
}

// Status describes a node's part in its fleet.
type Status struct {
	Ready  bool
	Empty  bool     // it has no keys
	Silent []string // members that don't answer
	Twins  []string // names under which two runs call at once
	Unsure bool     // it has met no gateway since its start, and its disk is new or knows of runs that have not ended
	Waited uint64   // requests that waited for a round
	Busy   uint64   // requests that were told to retry
	Late   uint64   // requests that were decided without the answer of some peer
}

// Status returns the node's state and counters.
func (n *Node) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := Status{Ready: n.ready, Waited: n.waited.Load(), Busy: n.busy.Load(), Late: n.late.Load()}
	st.Empty = !slices.ContainsFunc(n.tables, func(t *Table) bool { return !t.Empty() })
	patience := goneAfter(len(n.links))
	for _, l := range n.links {
		if l.silent && l.member && !l.peer.final() {
			st.Silent = append(st.Silent, l.name)
		}
		twin := func(p *peer) bool {
			return p.name == l.name && p != l.peer && !p.final() && p.heard.Sub(p.met) > patience && n.stepped.Sub(p.heard) < patience
		}
		if l.peer != nil && l.peer.heard.Sub(l.peer.met) > patience && !l.silent && slices.ContainsFunc(n.peers, twin) {
			st.Twins = append(st.Twins, l.name)
		}
	}
	running := func(r *record) bool { return r.state < leaving && r.origin != n.self() && !n.roster.folded[r.origin] }
	st.Unsure = !n.metPeer && (len(n.roster.records) == 1 || slices.ContainsFunc(n.roster.records, running))
	return st
}
