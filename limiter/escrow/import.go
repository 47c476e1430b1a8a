package escrow

import "slices"

// This file takes in the counts that older versions saved.

// Source names a counter outside the tables, such as a quota of an older version at one gateway.
type Source struct {
	Counter, Gateway uint64
	Local            bool // it was not shared
	Final            bool // the figure comes from the source's disk, and replaces those that it reported while it ran
}

// finalBase is added to both counters of a Final line, so that they win over those of a report. No report has so many units.
const finalBase = 1 << 47

// latestOnly is the source of an import into a Sliding table. It says all that its source has spent, so the latest one replaces the others.
// No table has this tag.
const latestOnly = 2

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
		lines[0].origin |= latestOnly << sourceShift
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.adopt(t, k, lines, false, now)
}

// supersedeLocked removes the lines that a later import from their source replaces. It returns false if in is replaced itself.
func (e *entry) supersedeLocked(in *line) bool {
	if in.origin.source() != latestOnly || !in.origin.is(inheritedBit) {
		return true
	}
	if slices.ContainsFunc(e.lines[e.after(in.until):], func(l line) bool { return l.origin == in.origin }) {
		return false
	}
	e.lines = slices.DeleteFunc(e.lines, func(l line) bool { return l.origin == in.origin })
	return true
}
