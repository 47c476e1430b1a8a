package escrow

// Reset forgives what a key has spent, as far as this node knows, and reports whether there was any. Open units stay.
// It returns the units of each line, so a reset at several nodes forgives nothing twice.
func (t *Table) Reset(r *Request) (forgave bool) {
	t.inherit(r)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	tm := t.terms.Load()
	e := s.separateLocked(r.Key)
	if e == nil || tm.Kind == Concurrent {
		return false
	}
	open := map[origin]int64{t.node.author(tm): e.open}
	for _, c := range e.claims {
		if _, live := tm.others[c.from]; live {
			open[c.from.origin] = c.open
		}
	}
	lines := e.counting(tm.Kind, r)
	for i := len(lines) - 1; i >= 0; i-- {
		l := &lines[i]
		stays := min(open[l.origin], max(0, l.net()))
		open[l.origin] -= stays
		if l.net() > stays {
			l.returned = l.spent - stays
			l.version = unpublished
			s.changedLocked(e, l.until)
			forgave = true
		}
	}
	if !forgave {
		return false
	}
	e.resets++
	if tm.Shared {
		s.shareLocked(e, tm).latest = *r
		s.hurryLocked(e)
	}
	return true
}

// Credit gives back up to r.Units of what a key has spent at any node, the newest first. If two nodes return units of the same line
// at the same moment, only the larger return counts.
func (t *Table) Credit(r *Request) {
	t.inherit(r)
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	tm := t.terms.Load()
	e := s.useLocked(r.Key)
	if e == nil || tm.Kind == Concurrent {
		return
	}
	left, own := r.Units, t.node.author(tm)
	lines := e.counting(tm.Kind, r)
	for _, ownLines := range [...]bool{true, false} { // no other node is likely to change those
		for i := len(lines) - 1; i >= 0 && left > 0; i-- {
			l := &lines[i]
			units := min(left, l.net(), maxReturned-l.returned)
			if units <= 0 || (l.origin == own) != ownLines {
				continue
			}
			left -= units
			l.returned += units
			l.version = unpublished
			s.changedLocked(e, l.until)
		}
	}
	if tm.Shared && left < r.Units {
		s.shareLocked(e, tm)
		s.hurryLocked(e)
	}
}
