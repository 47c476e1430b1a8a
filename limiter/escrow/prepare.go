package escrow

// Prepare begins the round that a later Take of r would have to wait for, or returns nil if Take would not wait. It spends nothing,
// and a peer that needs the room can still cut it, so it causes no refusal. Call Cancel after that Take, or in place of it.
func (t *Table) Prepare(r *Request) *Waiter {
	t.inherit(r)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	tm := t.terms.Load()
	if !tm.Shared || tm.members == 1 || r.Soft || r.Units > r.Limit {
		return nil
	}
	e := s.payerLocked(r.Key)
	b := e.balance(tm, r)
	left := r.Limit - b.used
	if r.Units > left {
		return nil
	}
	if r.Limit < tm.Limit {
		s.shareLocked(e, tm).fitTo(r.Limit, tm)
	}
	current := r.Now < Time(t.node.currentUntil.Load())
	if current && r.Units <= add(left, -b.held) && s.mayUseRoomLocked(e, tm, r) {
		return nil
	}
	w := s.queueLocked(e, tm, r)
	w.prepares = e.share
	e.share.prepared += r.Units
	return w
}
