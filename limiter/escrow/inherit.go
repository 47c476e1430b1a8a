package escrow

import "slices"

// PeriodBits is how many low bits of a table's number say what its periods are. The other bits are its family: the count that it is for.
const PeriodBits = 25

func familyOf(table uint64) uint64 { return table >> PeriodBits }

// setFamilies makes t the heir of the other tables of its family and of its formers, and begins to give it their counts.
func (n *Node) setFamilies(t *Table, families []uint64, now Time) {
	was := t.families
	if slices.Equal(was, families) {
		return
	}
	t.families = families
	for _, f := range was {
		n.heirs[f] = slices.DeleteFunc(n.heirs[f], func(h *Table) bool { return h == t })
		if len(n.heirs[f]) == 0 {
			delete(n.heirs, f)
		}
	}
	for _, f := range families {
		n.heirs[f] = append(n.heirs[f], t)
	}
	var formers []*Table
	for _, from := range n.tables {
		f := familyOf(from.id)
		if from == t || !slices.Contains(families, f) {
			continue
		}
		formers = append(formers, from)
		from.inheritedAt.Store(int64(now))
		if !slices.Contains(was, f) {
			n.beginSuccession(from, t, now)
		}
	}
	t.formers.Store(&formers)
}

// passOn gives a corrected count to the table's heirs. A shared table does that when it publishes. The caller holds no lock.
func (t *Table) passOn(k Key) {
	since := Time(t.inheritedAt.Load())
	if since == 0 || t.terms.Load().Shared {
		return
	}
	n := t.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noteBequests(t, k)
	n.settleBequests(since)
}

// bequest is a key whose lines are to be copied to another table.
type bequest struct {
	from, to *Table
	key      Key
}

// noteBequests follows a change of a key's lines. They go to the table's heirs, and back to the formers that peers still use.
func (n *Node) noteBequests(t *Table, k Key) {
	for _, heir := range n.heirs[familyOf(t.id)] {
		if heir != t {
			n.bequests = append(n.bequests, bequest{from: t, to: heir, key: k})
		}
	}
	for _, f := range t.families[min(1, len(t.families)):] {
		former := n.byID[f<<PeriodBits|t.id&(1<<PeriodBits-1)]
		if former != nil && former.terms.Load().othersSum > 0 {
			n.bequests = append(n.bequests, bequest{from: t, to: former, key: k})
		}
	}
}

// settleBequests copies the lines that noteBequests has listed. The caller holds no shard's lock.
func (n *Node) settleBequests(now Time) {
	for len(n.bequests) > 0 {
		b := n.bequests[0]
		n.bequests = n.bequests[1:]
		if lines := b.from.bequeath(b.key, b.to, now); len(lines) > 0 {
			n.adopt(b.to, b.key, lines, false, now)
		}
	}
	n.bequests = nil
}

// InheritKey adds the count of a key that has another hash in another table. Repeating it adds nothing, and costs one lookup.
func (t *Table) InheritKey(from *Table, was, is Key, now Time) {
	s := from.shard(was)
	s.mu.Lock()
	e := s.borrowLocked(was)
	done := e == nil || e.bequeathedTo == t.tag
	e.release()
	s.mu.Unlock()
	if done {
		return
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	if lines := from.bequeath(was, t, now); len(lines) == 0 || t.node.adopt(t, is, lines, false, now) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changeLocked(was, func(e *entry) { e.bequeathedTo = t.tag })
	}
}

// bequeath returns a key's lines as they are to stand in the heir. All runs become one line, which needs no folding.
// Inheritance is idempotent: a line keeps its origin and period on every node. It is never copied back to its source table.
func (t *Table) bequeath(k Key, heir *Table, now Time) (lines []line) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.borrowLocked(k)
	defer e.release()
	if e == nil {
		return nil
	}
	const periods = 1<<PeriodBits - 1
	for _, l := range e.lines[e.after(now):] {
		switch o := l.origin; {
		case o.is(inheritedBit) && o.source() == heir.tag:
			continue
		case o.is(inheritedBit):
		case o.is(permanentBit):
			l.origin = t.inherited(o)
		default:
			l.origin = t.inherited(0)
		}
		if t.id&periods != heir.id&periods {
			l.until = heir.terms.Load().Convert(t.id&periods, l.until)
		}
		if i := slices.IndexFunc(lines, func(o line) bool { return o.origin == l.origin && o.until == l.until }); i >= 0 {
			lines[i].absorb(&l)
		} else {
			lines = append(lines, l)
		}
	}
	return lines
}

// inherited returns what an origin of t is called in its heirs.
func (t *Table) inherited(o origin) origin {
	return derive(permanentBit|inheritedBit|o&localBit, t.id, uint64(o))&^sourceBits | origin(t.tag)<<sourceShift
}
