package escrow

import (
	"math"
	"slices"
	"sort"
)

const (
	// maxReturned keeps a line's net from shrinking once spent has saturated.
	maxReturned = 1 << 62
	// unpublished is the version of a line that has changed since its entry was last logged.
	unpublished = math.MaxUint64
)

// line is what one origin has spent on one key in one period.
type line struct {
	origin          origin
	until           Time // when the units stop counting; it also names the period
	spent, returned int64
	version         uint64 // at which this node logged it; 0 if telling the peers is up to someone else
}

func (l *line) net() int64 { return l.spent - l.returned }

// raise merges another copy of the line, and reports whether that knew more.
func (l *line) raise(other *line) bool {
	raised := other.spent > l.spent || other.returned > l.returned
	l.spent = max(l.spent, other.spent)
	l.returned = max(l.returned, other.returned)
	return raised
}

// absorb adds the units of another line.
func (l *line) absorb(other *line) {
	l.spent = add(l.spent, other.spent)
	l.returned = min(add(l.returned, other.returned), maxReturned)
}

// add is a+b, saturated.
func add(a, b int64) int64 {
	switch sum := a + b; {
	case b > 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}

// after returns the index of the first line that counts beyond t.
func (e *entry) after(t Time) int {
	return sort.Search(len(e.lines), func(i int) bool { return e.lines[i].until > t })
}

// period returns the lines of one period.
func (e *entry) period(until Time) []line { return e.lines[e.after(until-1):e.after(until)] }

// counting returns the lines that count for a request.
func (e *entry) counting(kind Kind, r *Request) []line {
	if kind == Sliding {
		return e.lines[e.after(r.Now):]
	}
	return e.period(r.Until)
}

// count returns the sum of the lines that count for a request.
func (e *entry) count(kind Kind, r *Request) int64 {
	if e.sumFor != r.Until {
		e.sum = 0
		e.sumFor = r.Until
		for _, l := range e.counting(kind, r) {
			e.sum = add(e.sum, l.net())
		}
	}
	return max(0, e.sum)
}

// line returns an origin's line in a period, or nil. It looks at the newest lines first.
func (e *entry) line(o origin, until Time) *line {
	for i := len(e.lines) - 1; i >= 0 && e.lines[i].until >= until; i-- {
		if l := &e.lines[i]; l.origin == o && l.until == until {
			return l
		}
	}
	return nil
}

// insert adds a line that e does not have.
func (e *entry) insert(l line) *line {
	i := e.after(l.until)
	e.lines = slices.Insert(e.lines, i, l)
	return &e.lines[i]
}

// changedLocked notes that the lines of a period have changed in some other way than by a grant.
func (s *shard) changedLocked(e *entry, until Time) {
	e.sumFor = 0
	e.bequeathedTo = 0
	s.unsavedLocked(e, until)
}

// mergeLocked takes in a line from a peer, a disk or a fold, and reports whether the entry must be logged for it.
// The caller also holds the node's lock.
func (s *shard) mergeLocked(e *entry, in line) (publish bool) {
	if l := e.line(in.origin, in.until); l != nil {
		if in.returned > l.returned && in.origin == s.table.node.author(s.table.terms.Load()) {
			e.resets++ // nobody else returns this node's units
		}
		if !l.raise(&in) {
			return false
		}
		l.version = max(l.version, in.version)
		s.changedLocked(e, in.until)
		return in.version != 0
	}
	if !e.supersedeLocked(&in) {
		return false
	}
	roster := &s.table.node.roster
	var covered line
	for _, l := range e.period(in.until) {
		switch roster.relation(in.origin, l.origin) {
		case isCovered:
			return false
		case overlaps:
			if l.spent > in.spent || l.spent == in.spent && l.origin > in.origin {
				return false
			}
		case covers:
			covered.absorb(&l)
		}
	}
	if in.raise(&covered) { // this node knew more than the one that made the fold
		in.version = unpublished
	}
	if in.origin.is(foldBit) {
		e.lines = slices.DeleteFunc(e.lines, func(l line) bool {
			return l.until == in.until && roster.relation(in.origin, l.origin) != disjoint
		})
	}
	e.insert(in)
	s.changedLocked(e, in.until)
	return in.version != 0
}

// freeAt returns when so many of the units that count for a request have expired.
func (e *entry) freeAt(kind Kind, r *Request, units int64) Time {
	if kind != Sliding {
		return r.Until
	}
	at := r.Until
	lines := e.counting(kind, r)
	for i := range lines {
		units = add(units, -lines[i].net())
		at = lines[i].until
		if last := i+1 == len(lines) || lines[i+1].until != at; last && units <= 0 {
			break
		}
	}
	return at
}
