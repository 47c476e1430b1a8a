package keyowner

import (
	"slices"

	"weir/internal/base/mono"
)

// This file has the permits that wait in a shard. One that is freed before the node takes it over causes no record at all.

// noteLockedPermit follows a request for permits that has taken the node's lock. If those come often, the next ones can wait in
// their shards.
func (n *Node) noteLockedPermit(now mono.Time) {
	if now.Sub(n.lockedPermitAt) < batchEvery {
		n.keepStepping(now)
	}
	n.lockedPermitAt = now
}

// judgeOwnedPermits grants permits of this gateway's own key, if that leaves the allowances covered. See owner.judge. It spends
// nothing.
func (t *Table) judgeOwnedPermits(r *Request) (Decision, outcome) {
	n := t.node
	a := t.owner.accounts[r.Key]
	mayBeRefunded := r.Tentative && r.Units > r.Terms.allowance(n.rounds.lendsTo)
	needsMajority := r.Strict && len(n.rounds.lost) > 0
	if mayBeRefunded || needsMajority || a.isContended(r.Now) || !n.hasBatch(r.Now) {
		return Decision{}, needsNode
	}
	d := permitDecision(r.Terms.Burst, a.openUnits()+t.unregistered.of(r.Key), r.Units)
	if !d.OK || d.Left < r.Terms.reserve(n.rounds.lendsTo) {
		return d, needsNode
	}
	return d, isDecided
}

// isContended reports whether a key is so near its limit that each change may concern another request.
func (a *account) isContended(now mono.Time) bool {
	return a != nil && (a.recalled || len(a.questions) > 0 || a.isWanted(now))
}

// open keeps granted permits until the node registers them.
func (s *shard) open(c *charge) {
	t, r := c.table, &c.request
	t.unconfirmed.add(r.Key, r.Units)
	t.unregistered.add(r.Key, r.Units)
	s.opened = append(s.opened, c)
	t.node.shards.noteQueued(r.Key)
}

// closeSharded frees permits under their shard's lock, unless another request may be waiting for them. It reports whether it did.
func (h *Hold) closeSharded(now mono.Time) bool {
	c := h.charge
	if c == nil || c.table.ledger != nil {
		return false
	}
	t, n := c.table, c.table.node
	r := Request{Key: c.request.Key, Now: now}
	s := n.lockShard(&r)
	defer n.unlockShard(s)
	switch {
	case c.id == 0:
		i := slices.Index(s.opened, c)
		s.opened = slices.Delete(s.opened, i, i+1)
		t.unconfirmed.add(r.Key, -c.request.Units)
	case c.mayCloseLater(r.Now):
		s.closed = append(s.closed, c)
		n.shards.noteQueued(r.Key)
	default:
		return false
	}
	t.unregistered.add(r.Key, -c.request.Units)
	h.charge = nil
	return true
}

// mayCloseLater reports whether the end of a registered charge can wait for the next batch.
func (c *charge) mayCloseLater(now mono.Time) bool {
	t, key := c.table, c.request.Key
	_, isRefused := t.refusals[key]
	isAwaited := isRefused || t.held[key].hurried || t.owner.accounts[key].isContended(now)
	isPlain := c.adopted == nil && c.ask == nil && !c.request.Tentative
	return isPlain && !isAwaited && t.node.hasBatch(now)
}

// takePermits applies a shard's permits to the node. The freed ones go first, so that the owner never counts too many.
func (n *Node) takePermits(s *shard, now mono.Time) {
	for _, c := range s.closed {
		c.table.unregistered.add(c.request.Key, c.request.Units)
		n.closeCharge(c.id, 0, now)
	}
	for _, c := range s.opened {
		c.table.unregistered.add(c.request.Key, -c.request.Units)
		c.register(n.nextID())
		n.dispatch(operation{table: c.table, record: c.record(kindSpent)}, now)
	}
	clear(s.closed)
	clear(s.opened)
	s.closed, s.opened = s.closed[:0], s.opened[:0]
}
