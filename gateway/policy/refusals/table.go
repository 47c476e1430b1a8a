package refusals

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"unique"
)

// This file adds up refusals by subject, in bounded memory.

// sketchSize is the number of one-byte counters in which a table remembers the subjects that it has dropped.
const sketchSize = 1 << 22

// table has the spans of each subject. With twice as many subjects as it should keep, it adds the least refused ones to the rest.
// From then on, a new subject of their group needs more refusals than they had.
type table struct {
	keep int
	gap  Minute // spans that are at most this far apart are joined

	entries map[identity]*entry
	spans   int // of all entries, including the dropped ones
	rests   map[Cause]*entry
	restFor map[unique.Handle[Cause]]*entry // cache of rests, by the cause of any row

	floors map[group]uint64 // highest weight that each group has lost

	// dropped is a count-min sketch of the subjects in the rest. Without it, a client that is refused once a second would never
	// get a row in a flood, because it would never have more refusals than a made-up key.
	dropped []uint8
}

// group is the subjects that compete for rows, so that a flood costs other policies and known customers none.
type group struct {
	policy      string
	isAnonymous bool
}

func (id *identity) group() group { return group{id.cause.Value().Policy, id.customer == ""} }

type identity struct {
	key, customer string
	cause         unique.Handle[Cause]
}

type entry struct {
	identity
	spans  []Span // in order
	weight uint64 // its refusals, including an estimate of those that it has lost to the rest
	rank   int    // place among the entries of its group, as of the last call of ranked
}

func newTable(keep int, gap Minute) *table {
	return &table{
		keep:    keep,
		gap:     gap,
		entries: map[identity]*entry{},
		rests:   map[Cause]*entry{},
		restFor: map[unique.Handle[Cause]]*entry{},
		floors:  map[group]uint64{},
	}
}

func identityOf(s *Subject) identity { return identity{s.Key, s.Customer, unique.Make(s.Cause)} }

// add enters one or more spans of a subject.
func (t *table) add(id identity, spans ...Span) {
	e := t.entries[id]
	if e == nil {
		e = t.admit(id, spans)
	}
	if e == nil {
		t.addToRest(id.cause, spans)
		return
	}
	t.addTo(e, spans)
}

// addStored is add for a row of a file. It copies the row's key only if that has no entry.
func (t *table) addStored(r *storedRow, spans []Span) {
	if e := t.entries[identity{string(r.key), string(r.customer), r.cause}]; e != nil {
		t.addTo(e, spans)
		return
	}
	t.add(r.identity(), spans...)
}

func (t *table) addTo(e *entry, spans []Span) {
	t.spans -= len(e.spans)
	for _, s := range spans {
		e.add(s, t.gap)
	}
	t.spans += len(e.spans)
	if len(t.entries) >= 2*t.keep {
		t.trim()
	}
}

// admit returns a new entry for a subject, or nil if its spans belong to the rest.
func (t *table) admit(id identity, spans []Span) *entry {
	if id.cause.Value().IsRest {
		return nil
	}
	var earlier uint64
	if floor, isFlooded := t.floors[id.group()]; isFlooded {
		a, b := t.sketchOf(id)
		earlier = uint64(min(*a, *b))
		weight := earlier
		for _, s := range spans {
			weight += s.Count
		}
		if weight <= floor && weight < math.MaxUint8 {
			t.remember(id, weight)
			return nil
		}
	}
	e := &entry{identity: id, weight: earlier}
	t.entries[id] = e
	return e
}

func (t *table) addToRest(cause unique.Handle[Cause], spans []Span) {
	e := t.restFor[cause]
	if e == nil {
		rest := new(cause.Value()).rest()
		e = cmp.Or(t.rests[rest], &entry{cause: unique.Make(rest)})
		t.rests[rest] = e
		t.restFor[cause] = e
	}
	for _, s := range spans {
		e.add(s, t.gap)
	}
}

// remember notes the weight of a subject that is in the rest.
func (t *table) remember(id identity, weight uint64) {
	a, b := t.sketchOf(id)
	bounded := uint8(min(weight, math.MaxUint8))
	*a, *b = max(*a, bounded), max(*b, bounded)
}

func (t *table) sketchOf(id identity) (a, b *uint8) {
	hash := maphash.Comparable(seed, id)
	return &t.dropped[hash%sketchSize], &t.dropped[(hash>>32)%sketchSize]
}

// add inserts s, and joins it with the spans that are within gap of it.
func (e *entry) add(s Span, gap Minute) {
	e.weight += s.Count
	end := len(e.spans)
	for end > 0 && e.spans[end-1].First-gap > s.Last {
		end--
	}
	start := end
	for start > 0 && e.spans[start-1].Last+gap >= s.First {
		start--
		s = s.join(e.spans[start])
	}
	if end == start+1 {
		e.spans[start] = s
		return
	}
	e.spans = slices.Replace(e.spans, start, end, s)
}

// trim drops all but the entries that t should keep.
func (t *table) trim() {
	if t.dropped == nil {
		t.dropped = make([]uint8, sketchSize)
	}
	for _, e := range t.ranked()[t.keep:] {
		delete(t.entries, e.identity)
		t.addToRest(e.cause, e.spans)
		t.remember(e.identity, e.weight)
		t.floors[e.group()] = max(t.floors[e.group()], e.weight)
	}
}

// ranked returns the entries, those that deserve a row most first. The groups take turns.
func (t *table) ranked() []*entry {
	all := make([]*entry, 0, len(t.entries))
	for _, e := range t.entries {
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(a.spans[0].First, b.spans[0].First))
	})
	sizes := map[group]int{}
	for _, e := range all {
		g := e.group()
		e.rank = sizes[g]
		sizes[g]++
	}
	slices.SortFunc(all, func(a, b *entry) int { return a.rank - b.rank })
	return all
}

// rows returns a row for each span, in no order.
func (t *table) rows() (all []Row) {
	appendRows := func(e *entry) {
		subject := Subject{Key: e.key, Customer: e.customer, Cause: e.cause.Value()}
		for _, s := range e.spans {
			all = append(all, Row{subject, s})
		}
	}
	for _, e := range t.entries {
		appendRows(e)
	}
	for _, e := range t.rests {
		appendRows(e)
	}
	return all
}
