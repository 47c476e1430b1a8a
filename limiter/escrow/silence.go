package escrow

import (
	"math/bits"
	"slices"
)

// This file says how much of a key a peer may hold while it does not answer.

// scaled returns the part of a standing allowance that a node uses for a key with that limit.
func (tm *terms) scaled(standing, limit int64) int64 {
	if limit >= tm.Limit {
		return standing
	}
	hi, lo := bits.Mul64(uint64(standing), uint64(limit))
	part, _ := bits.Div64(hi, lo, uint64(tm.Limit))
	return int64(part)
}

// fitTo keeps a key with a lower limit than its table's within the scaled standing allowance, until it has a claim.
func (own *share) fitTo(limit int64, tm *terms) {
	if own.published.allowance == standingAllowance {
		own.lower(tm.scaled(tm.announced, limit))
		own.tight = true
	}
}

// allowanceOf returns what a peer has claimed of a key, or else standing.
func (e *entry) allowanceOf(from *stream, standing int64) int64 {
	for _, c := range e.claims {
		if c.from == from && c.allowance != standingAllowance {
			return c.allowance
		}
	}
	return standing
}

// reserved returns the units that a request must leave to the peers, and the part of them that no round can cut. The allowance of
// a peer that answers is not scaled, because it may know another limit. The caller holds the node's lock.
func (e *entry) reserved(tm *terms, r *Request) (all, bySilent int64) {
	for from, standing := range tm.others {
		switch {
		case !from.silent:
			all = add(all, e.allowanceOf(from, standing))
		case !from.lost || !tm.mayGoAlone(r):
			bySilent = add(bySilent, e.allowanceOf(from, tm.scaled(standing, r.Limit)))
		}
	}
	return add(all, bySilent), bySilent
}

// watchMajority notes whether this node has lost contact with half of the members or more. They may then go on without it.
// Streams recover one by one, so it stays cut off until each silent member has answered or been declared dead.
func (n *Node) watchMajority() {
	members, silent := 1, 0
	for _, l := range n.links {
		if l.member && l.peer != nil && l.peer.state == serving {
			members++
			if l.silent {
				silent++
			}
		}
	}
	n.isCutOff = 2*silent >= members || (n.isCutOff && silent > 0)
	if !n.isCutOff && len(n.held) > 0 {
		n.rounds = slices.Concat(n.held, n.rounds)
		n.held = nil
	}
}

// unheard reports whether a peer has sent nothing since a call to it failed, or for a second.
func (p *peer) unheard(links []*link, now Time) bool {
	failedSince := func(l *link) bool { return l.peer == p && l.failed > p.heard }
	return now.Sub(p.heard) >= silentAfter || slices.ContainsFunc(links, failedSince)
}

// timeOutLocked answers a request whose round has not ended. A strict one is granted only if it fits beside the peers' scaled
// allowances.
func (s *shard) timeOutLocked(e *entry, w *Waiter) {
	tm, r := s.table.terms.Load(), &w.request
	if tm.mayGoAlone(r) && !w.contested {
		s.decideAloneLocked(e, w)
		return
	}
	b := e.balance(tm, r)
	free := r.Limit - b.used
	for from, standing := range tm.others {
		free = add(free, -e.allowanceOf(from, tm.scaled(standing, r.Limit)))
	}
	current := r.Now < Time(s.table.node.currentUntil.Load())
	if r.Limit < tm.Limit && current && r.Units <= min(free, e.share.room) {
		s.grantLocked(e, tm, r, b, &w.result)
		return
	}
	s.turnAwayLocked(e, w)
}
