package escrow

import "slices"

// This file keeps late peers from costing requests.

// mayGoAlone reports whether a request can be decided without the peers that don't answer.
func (tm *terms) mayGoAlone(r *Request) bool { return tm.Lenient && !r.Strict }

// decideAloneLocked answers a waiting request by the count that this node knows. The next report has its units.
func (s *shard) decideAloneLocked(e *entry, w *Waiter) {
	tm, r := s.table.terms.Load(), &w.request
	s.table.node.late.Add(1)
	if b := e.balance(tm, r); r.Units <= r.Limit-b.used {
		s.grantLocked(e, tm, r, b, &w.result)
	} else {
		s.refuseLocked(e, tm, r, b, &w.result)
	}
}

// markContested marks the waiting requests if they compete with those of a peer for the last units. Their wait is then not due to
// lateness, and each gateway would grant the same units if it decided alone. A peer's need may have been cut to nothing, so after a
// round this gateway's own requests are evidence enough.
func (e *entry) markContested(tm *terms, afterRound bool) {
	var atPeers int64
	for _, c := range e.claims {
		if _, live := tm.others[c.from]; live {
			atPeers = add(atPeers, c.need)
		}
	}
	latest := &e.share.latest
	left := latest.Limit - e.balance(tm, latest).used
	if (afterRound || atPeers > 0) && add(atPeers, e.share.waiting()) > left {
		for _, w := range e.share.waiters {
			w.contested = true
		}
	}
}

// slowFraction divides the standing allowances of a slow node, so that peers seldom need them back. With none at all, each of its
// keys would need a round, which would slow it down further.
const slowFraction = 1000

// SetSlow says whether the fleet should stop waiting for this node. A slow node gives up nearly all of its standing allowances.
func (n *Node) SetSlow(isSlow bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if isSlow == n.isSlow {
		return
	}
	n.isSlow = isSlow
	n.version++
	n.slowVersion = n.version
	n.renewAllTerms()
}

// excuses reports whether a peer may end its rounds without this node. That is safe only while this node waits for that peer.
func (n *Node) excuses(p *peer) bool { return n.isSlow && !p.in.silent }

// skips reports whether rounds end without a peer. That peer must know that this node no longer excuses it.
func (n *Node) skips(p *peer) bool {
	return p.excuses && !n.isSlow && p.confirmed >= n.slowVersion && n.current
}

// awaitsSlowHolder reports whether a slow peer holds permits of a key, and has yet to tell a request whether it has freed them.
func (n *Node) awaitsSlowHolder(e *entry, w *Waiter) bool {
	return slices.ContainsFunc(e.claims, func(c peerClaim) bool {
		if c.open == 0 || c.from.silent {
			return false
		}
		p := n.peer(c.from.origin)
		return p != nil && n.skips(p) && p.confirmed < w.firstRound
	})
}
