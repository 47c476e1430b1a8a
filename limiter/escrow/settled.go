package escrow

// Settled returns the count of r.Key that this node knows, without the open units of any node. It may exceed every limit.
func (t *Table) Settled(r *Request) int64 {
	t.inherit(r)
	b, open := t.balanceAndOpen(r)
	if formers := t.formers.Load(); formers != nil {
		for _, former := range *formers {
			_, openThere := former.balanceAndOpen(r)
			open = add(open, openThere)
		}
	}
	return max(0, b.used-open)
}

// Used returns the count of r.Key that this node knows, including open units.
func (t *Table) Used(r *Request) int64 {
	t.inherit(r)
	b, _ := t.balanceAndOpen(r)
	return b.used
}

// IsTaken reports whether the only unit of r.Key is spent, or claimed by a peer. A peer must claim a unit before it spends it, so
// the claim arrives before the count. The claim of a silent peer stands until that peer is dropped, even beyond its period.
//
// The table's limit must be 1, so that it has no standing allowances. Overflow keys don't count. This is a function because package
// limiter would export a method.
func IsTaken(t *Table, r *Request) bool {
	t.inherit(r)
	b, _ := t.balanceAndOpen(r)
	return b.used > 0 || b.held > 0
}

// balanceAndOpen returns the balance of r.Key and the open units of all nodes. Both are zero for an unknown key.
func (t *Table) balanceAndOpen(r *Request) (b balance, open int64) {
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.borrowLocked(r.Key)
	defer e.release()
	if e == nil {
		return balance{}, 0
	}
	b = e.balance(t.terms.Load(), r)
	return b, add(e.open, b.openAtPeer)
}
