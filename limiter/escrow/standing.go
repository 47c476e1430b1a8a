package escrow

// Table returns the table with that number, which may be new. It counts nothing until Install or a peer says so.
func (n *Node) Table(id uint64, now Time) *Table {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.tableLocked(id)
	t.fetched = now
	return t
}

// Lookup returns the table with that number if it has any keys, or else nil.
func (n *Node) Lookup(id uint64) *Table {
	n.mu.Lock()
	defer n.mu.Unlock()
	if t := n.byID[id]; t != nil && !t.Empty() {
		return t
	}
	return nil
}

func (n *Node) tableLocked(id uint64) *Table {
	t := n.byID[id]
	if t == nil {
		t = newTable(n, id)
		n.byID[id] = t
		n.byNumber[t.number] = t
		n.tables = append(n.tables, t)
		n.renewTerms(t, Use{})
	}
	return t
}

// Install says how the gateway uses a table from now on. The counts stay, also if it begins or ceases to be shared.
func (t *Table) Install(u Use, now Time) {
	n := t.node
	n.mu.Lock()
	defer n.mu.Unlock()
	was := t.terms.Load().Use
	if !t.inUse {
		t.inheritedAt.Store(0)
	}
	t.inUse = true
	n.renewTerms(t, u)
	if u.Shared && !was.Shared {
		n.beginSharing(t, now)
	}
	families := []uint64{familyOf(t.id)}
	for _, id := range u.Formers {
		families = append(families, familyOf(id))
	}
	n.setFamilies(t, families, now)
	n.continueSuccessions(now)
	n.settleBequests(now)
	n.flush()
}

// Retire says that no policy uses the table any more. Requests in flight may still give back and debit.
func (t *Table) Retire() {
	n := t.node
	n.mu.Lock()
	defer n.mu.Unlock()
	u := t.terms.Load().Use
	u.Limit = 0
	t.inUse = false
	n.setFamilies(t, nil, 0)
	n.renewTerms(t, u)
	n.flush()
}

// beginSharing publishes the keys that are in use, and leaves the quiet ones to the background.
func (n *Node) beginSharing(t *Table, now Time) {
	if t.Empty() {
		return
	}
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for _, e := range s.entries {
			n.publishPrivate(s, e)
		}
		s.mu.Unlock()
	}
	n.beginSuccession(t, t, now)
}

// publishPrivate publishes what a key has spent while its table was not shared.
func (n *Node) publishPrivate(s *shard, e *entry) {
	private := false
	for i := range e.lines {
		if l := &e.lines[i]; l.origin.is(localBit) {
			private = true
			l.version = unpublished
			s.unsavedLocked(e, l.until)
		}
	}
	if private {
		n.publish(s, e)
	}
	if e.open > 0 {
		s.shareLocked(e, s.table.terms.Load())
		s.hurryLocked(e)
	}
}

// renewTerms brings a table's terms up to date with its use and the peers, and publishes a change of the standing allowance.
func (n *Node) renewTerms(t *Table, u Use) {
	old := t.terms.Load()
	tm := &terms{Use: u, members: 1 + int64(max(len(n.links), len(n.peers))), others: make(map[*stream]int64, len(n.peers))}
	for _, p := range n.peers {
		if !p.final() {
			tm.others[p.in] = p.in.standing[t.id]
			tm.othersSum = add(tm.othersSum, p.in.standing[t.id])
		}
	}
	// A node that is still reading the logs would answer a request for its allowance only at their end.
	if u.Shared && n.state != joining {
		tm.announced = u.Limit / (2 * tm.members)
	}
	if n.isSlow {
		tm.announced /= slowFraction
	}
	tm.standing = min(old.standing, tm.announced)
	t.terms.Store(tm)
	if tm.announced == old.announced {
		return
	}
	if tm.announced < old.announced {
		n.lowerShares(t, tm.announced)
	}
	n.version++
	t.standingVersion = n.version
	n.standingVersion = n.version
}

// lowerShares applies a lower standing allowance to the keys that are using it, and publishes what they have spent under the old one.
func (n *Node) lowerShares(t *Table, standing int64) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for _, e := range s.entries {
			if own := e.share; own != nil && own.published.allowance == standingAllowance {
				own.lower(standing)
				own.published.open = e.open
				n.publish(s, e)
			}
		}
		s.mu.Unlock()
	}
}

// confirmStanding lets requests use the standing allowances that the peers have confirmed.
func (n *Node) confirmStanding(confirmed uint64) {
	if n.standingConfirmed >= n.standingVersion || confirmed <= n.standingConfirmed {
		return
	}
	n.standingConfirmed = confirmed
	for _, t := range n.tables {
		if tm := *t.terms.Load(); tm.standing != tm.announced && t.standingVersion <= confirmed {
			tm.standing = tm.announced
			t.terms.Store(&tm)
		}
	}
}

// renewAllTerms follows a change of the peers.
func (n *Node) renewAllTerms() {
	for _, t := range n.tables {
		n.renewTerms(t, t.terms.Load().Use)
	}
	n.flush()
}
