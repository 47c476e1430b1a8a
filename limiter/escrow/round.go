package escrow

import (
	"cmp"
	"math"
	"slices"
)

// In this file, the caller holds the node's lock and then that of the entry's shard.

// plan works out the claim that suits a key now.
func (n *Node) plan(e *entry, tm *terms) (c claim, crowded bool) {
	own := e.share
	c = claim{allowance: tm.announced, open: e.open}
	if !own.tight || !tm.Shared {
		return c, false
	}
	b := e.balance(tm, &own.latest)
	left := own.latest.Limit - b.used
	if len(own.waiters) > 0 {
		c.ticket = own.waiters[0].ticket
	}

	// Older needs go first. Then come the requests that wait here, as far as they fit, and then the younger needs.
	var younger int64
	spare := int64(math.MaxInt64)
	for _, p := range e.claims {
		if _, live := tm.others[p.from]; !live || p.need == 0 {
			continue
		}
		spare = min(spare, p.spare()) // less may be left by its limit, or in its period
		if p.ticket < c.ticket || p.ticket == c.ticket && p.from.origin < n.self() {
			left = add(left, -p.need)
		} else {
			younger = add(younger, p.need)
		}
	}
	for _, w := range own.waiters {
		r := &w.request
		if c.need+r.Units <= add(left, r.Limit-own.latest.Limit) {
			c.need += r.Units
		}
	}

	// Leave half of the remaining units unclaimed for later requests.
	_, heldBySilent := e.reserved(tm, &own.latest)
	rest := max(0, add(left, -add(add(younger, c.need), heldBySilent)))
	c.allowance = c.need + min(spare, rest/(2*tm.members))
	c.allowance = max(c.allowance, min(own.prepared, own.room, c.need+rest))
	return c, add(c.allowance, b.held) > own.latest.Limit-b.used
}

// beginRound publishes a key, and raises its room once the peers have confirmed that.
func (n *Node) beginRound(s *shard, e *entry) {
	own := e.share
	tm := s.table.terms.Load()
	c, crowded := n.plan(e, tm)
	own.dirty, own.urgent = false, false
	own.room = min(own.room, c.allowance)
	own.next = c.allowance
	own.low = (c.allowance - c.need) / 2
	own.round = n.version + 1
	if !own.tight || !tm.Shared {
		c.allowance = standingAllowance
	}
	if crowded || len(own.waiters) > 0 {
		c.asks = own.round
	}
	for _, w := range own.waiters {
		w.asked = true
		w.firstRound = cmp.Or(w.firstRound, own.round)
	}
	own.awaited = len(own.waiters) > 0
	if own.awaited {
		n.awaited = own.round
	}
	own.published = c
	n.publish(s, e)
	n.rounds = append(n.rounds, item{shard: s, entry: e, version: own.round})
}

// cut answers a peer that asks: it lowers this node's allowance, and publishes that with all that it has spent.
func (n *Node) cut(s *shard, e *entry, asker *claim, now Time) {
	tm := s.table.terms.Load()
	if e.share == nil && tm.announced == 0 {
		return
	}
	own := s.shareLocked(e, tm)
	own.cutAt = now
	own.tight = true
	c := claim{allowance: asker.spare(), open: e.open}
	if len(own.waiters) > 0 {
		c, _ = n.plan(e, tm)
		c.allowance = c.need + min(c.spare(), asker.spare())
	}
	if own.round == 0 {
		c.allowance = min(c.allowance, max(0, own.room))
	} else {
		c.allowance = min(c.allowance, max(0, own.next))
		c.asks = own.published.asks
	}
	own.lower(c.allowance)
	own.published = c
	n.publish(s, e)
}

// endRound gives a key the room that the peers have confirmed, and answers the requests that waited for it.
func (n *Node) endRound(s *shard, e *entry) {
	own := e.share
	own.round = 0
	own.room = own.next
	hadWaiters := len(own.waiters) > 0
	own.waiters = slices.DeleteFunc(own.waiters, func(w *Waiter) bool { return n.answer(s, e, w) })
	switch {
	case len(own.waiters) > 0:
		e.markContested(s.table.terms.Load(), true)
		own.urgent = true
		n.retries = append(n.retries, item{shard: s, entry: e})
	case own.urgent:
		n.inbox.addUrgent(item{shard: s, entry: e})
	case hadWaiters: // the peers still reserve what was needed
		s.hurryLocked(e)
	case own.published == noClaim && e.isBulky(s.table.terms.Load()):
		s.releaseShareLocked(e)
		s.restLocked(e)
	}
}

// answer decides a waiting request if it can.
func (n *Node) answer(s *shard, e *entry, w *Waiter) (answered bool) {
	tm := s.table.terms.Load()
	r := &w.request
	b := e.balance(tm, r)
	left := r.Limit - b.used
	held, heldBySilent := e.reserved(tm, r)
	fits := r.Units <= e.share.room && r.Units <= add(left, -held)
	switch {
	case w.prepares != nil && !w.asked && n.state < leaving:
		return false
	case w.prepares != nil:
		w.result.Outcome = Busy
	case n.state >= leaving:
		s.turnAwayLocked(e, w)
	case fits, !tm.Shared && r.Units <= left:
		s.grantLocked(e, tm, r, b, &w.result)
	case !w.asked, tm.Kind == Concurrent && n.awaitsSlowHolder(e, w):
		return false
	case r.Units > left:
		s.refuseLocked(e, tm, r, b, &w.result)
	case r.Units > add(left, -heldBySilent) && tm.mayGoAlone(r):
		s.decideAloneLocked(e, w)
	case r.Units > add(left, -heldBySilent):
		s.turnAwayLocked(e, w)
	default:
		return false
	}
	close(w.Done)
	return true
}

// hear takes in a peer's claim, and reports whether open units were closed.
func (n *Node) hear(s *shard, e *entry, from *stream, c claim, now Time) (freed bool) {
	old := noClaim
	e.claims = slices.DeleteFunc(e.claims, func(p peerClaim) bool {
		if p.from == from {
			old = p.claim
		}
		return p.from == from
	})
	if c != noClaim {
		e.claims = append(e.claims, peerClaim{claim: c, from: from})
	} else if len(e.claims) == 0 {
		e.claims = nil
	}
	if c.ticket > n.ticket.Load() {
		n.ticket.Store(c.ticket)
	}
	if c.asks != 0 && c.asks != old.asks {
		n.cut(s, e, &c, now)
	}
	return c.open < old.open
}
