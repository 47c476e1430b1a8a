package escrow

import "slices"

// Source names a counter outside the tables, such as a quota of an older version at one gateway.
type Source struct {
	Counter, Gateway uint64
	Local            bool // it was not shared
	Final            bool // the figure comes from the source's disk, and replaces those that it reported while it ran
}

// finalBase is added to both counters of a Final line, so that they win over those of a report. No report has so many units.
const finalBase = 1 << 47

// Import says that a key has spent at least so many units at a source in the period that ends at until. Saying so again, at
// another node or in an heir, adds nothing. It returns false if there is no room for the key.
func (t *Table) Import(from Source, k Key, until Time, units int64, now Time) bool {
	kind := permanentBit | inheritedBit
	if from.Local {
		kind |= localBit
	}
	lines := []line{{origin: derive(kind, from.Counter, from.Gateway) &^ sourceBits, until: until, spent: units}}
	if from.Final {
		lines[0].spent = add(units, finalBase)
		lines[0].returned = finalBase
	}
	if t.terms.Load().Kind == Sliding {
		t.keepPeriods(k, lines, now)
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.adopt(t, k, lines, false, now)
}

// Inherit adds the counts of another table to t's. Doing so again, at another node or in the other direction counts nothing twice.
// The lines keep their periods if until is 0. Otherwise those that count now count until then.
func (t *Table) Inherit(from *Table, until, now Time) {
	var keys []Key
	from.each(func(_ *shard, e *entry) { keys = append(keys, e.key) })
	for _, k := range keys {
		t.inherit(from, k, k, until, now)
	}
}

// InheritKey is Inherit for one key, which has another hash in the other table. Repeating it costs one lookup.
func (t *Table) InheritKey(from *Table, was, is Key, now Time) {
	s := from.shard(was)
	s.mu.Lock()
	e := s.entries[was]
	done := e == nil || e.heir == t
	s.mu.Unlock()
	if done || !t.inherit(from, was, is, 0, now) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.heir = t
}

// inherit returns false if there is no room for the key.
func (t *Table) inherit(from *Table, was, is Key, until, now Time) bool {
	lines := from.bequest(was, t, until, now)
	if len(lines) == 0 {
		return true
	}
	if until != 0 {
		t.keepPeriods(is, lines, now)
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.adopt(t, is, lines, false, now)
}

func (t *Table) tag() origin { return origin(t.id|1) << sourceShift & sourceBits }

// bequest returns a key's lines as they are to stand in the heir. All runs become one line, which needs no folding.
func (t *Table) bequest(k Key, heir *Table, until, now Time) (lines []line) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[k]
	if e == nil {
		return nil
	}
	for _, l := range e.lines[e.after(now):] {
		switch o := l.origin; {
		case o.is(inheritedBit) && o&sourceBits == heir.tag():
			continue
		case o.is(inheritedBit):
		case o.is(permanentBit):
			l.origin = t.inherited(o)
		default:
			l.origin = t.inherited(0)
		}
		if until != 0 {
			l.until = until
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
	return derive(permanentBit|inheritedBit|o&localBit, t.id, uint64(o))&^sourceBits | t.tag()
}

// keepPeriods gives each of the lines the period that its origin has in the table already, if any.
func (t *Table) keepPeriods(k Key, lines []line, now Time) {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[k]
	if e == nil {
		return
	}
	for _, l := range e.lines[e.after(now):] {
		for i := range lines {
			if lines[i].origin == l.origin {
				lines[i].until = l.until
			}
		}
	}
}

// Own returns what this run has spent of the count that r would be charged to.
func (t *Table) Own(r *Request) (units int64) {
	s := t.shard(r.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[r.Key]; e != nil {
		units = t.own(e, r)
	}
	return units
}

// EachOwn calls visit with Own for each key that had a request here lately. visit must not use the node.
func (t *Table) EachOwn(r Request, visit func(k Key, units int64)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for _, e := range s.active {
			if units := t.own(e, &r); units > 0 {
				visit(e.key, units)
			}
		}
		s.mu.Unlock()
	}
}

func (t *Table) own(e *entry, r *Request) (units int64) {
	for _, l := range e.counting(t.terms.Load().Kind, r) {
		if l.origin == t.node.self {
			units = add(units, l.net())
		}
	}
	return units
}
