package refusals

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"unique"

	"weir/internal/base/timeslice"
)

// This file answers questions, at one gateway and for several.

const (
	episodeGap = 5      // minutes between two refusals of a key that still belong to one row
	queryRows  = 20_000 // subjects that keep their rows while a question is answered
	maxRows    = 10_000 // rows in an answer, apart from the rests
)

// Query selects refusals. With Keys or Customers, a row is an episode: refusals that follow each other closely.
// Otherwise a row has all refusals of its subject.
type Query struct {
	From, To  Minute   // inclusive
	Policies  []string // empty for all
	Keys      []string // names of which a key must be one, or have one among its values
	Customers []string // names of which the customer must be one, unless Keys match

	// WholeEpisodes also counts the minutes outside From and To, for the episodes that reach into that time.
	WholeEpisodes bool
}

// Answer is what one or more gateways have for a Query.
type Answer struct {
	Rows       []Row    // episodes with the latest first, or totals with the highest first
	Rests      []Row    // for each policy, the refusals that have no row of their own; they may belong to any key
	Writers    []string // gateways whose refusals are included
	Peers      []string // gateways that ran beside those
	Unreadable int      // hours whose files are damaged or can't be read
}

func (q *Query) wantsEpisodes() bool { return len(q.Keys)+len(q.Customers) > 0 }

func (q *Query) newTable(keep int) *table {
	if q.wantsEpisodes() {
		return newTable(keep, episodeGap)
	}
	return newTable(keep, math.MaxInt32)
}

// Find returns this gateway's refusals, as of the last Collect. Unless ctx ends, it reads all files of the query's time.
func (s *Store) Find(ctx context.Context, q Query) (Answer, error) {
	select {
	case s.disk <- struct{}{}:
		defer func() { <-s.disk }()
	case <-ctx.Done():
		return Answer{}, ctx.Err()
	}
	files := s.encodeOpenHours()
	hours := slices.Concat(s.savedHours(), slices.Collect(maps.Keys(s.unsaved)), slices.Collect(maps.Keys(files)))
	slices.Sort(hours)

	scan := newScan(q)
	for _, start := range slices.Compact(hours) {
		if start < scan.from.hour() || start > scan.to {
			continue
		}
		if err := ctx.Err(); err != nil {
			return Answer{}, err
		}
		var err error
		content := files[start]
		if content == nil {
			content, err = s.read(start)
		}
		if err != nil || scan.addHour(start, content) != nil {
			scan.unreadable++
		}
	}
	answer := q.answer(scan.found)
	answer.Writers, answer.Peers = scan.gateways.Writers, scan.gateways.Peers
	answer.Unreadable = scan.unreadable
	return answer, nil
}

// encodeOpenHours returns the files that the open hours would have now. The caller holds disk.
func (s *Store) encodeOpenHours() map[Minute][]byte {
	s.loadOpenHours()
	s.mu.Lock()
	defer s.mu.Unlock()
	files := map[Minute][]byte{}
	for start, h := range s.open {
		if h.hasFile {
			files[start] = encode(h.table, h.gateways)
		}
	}
	return files
}

// scan is one query's way through the files.
type scan struct {
	Query
	from, to Minute // minutes that count for a row
	keys     [][]byte

	found      *table
	gateways   roster
	unreadable int

	spans  []Span
	slicer timeslice.Slicer
}

func newScan(q Query) *scan {
	s := &scan{Query: q, from: q.From, to: q.To, found: q.newTable(queryRows)}
	if q.WholeEpisodes && q.wantsEpisodes() {
		s.from, s.to = 0, math.MaxInt32
	}
	for _, key := range q.Keys {
		s.keys = append(s.keys, []byte(key))
	}
	return s
}

func (s *scan) addHour(start Minute, content []byte) error {
	s.slicer.Yield()
	gateways, err := decode(content, func(r *storedRow) {
		cause := r.cause.Value()
		from, to := s.from, s.to
		switch {
		case len(s.Policies) > 0 && !slices.Contains(s.Policies, cause.Policy):
			return
		case cause.IsRest:
			from, to = s.From, s.To
		case s.wantsEpisodes() && !s.matches(r):
			return
		}
		if s.spans = r.appendSpans(s.spans[:0], start, from, to); len(s.spans) > 0 {
			s.found.add(r.identity(), r.adapted, s.spans...)
		}
	})
	if start >= s.From.hour() && start <= s.To {
		s.gateways.add(gateways)
	}
	return err
}

func (s *scan) matches(r *storedRow) bool {
	for _, name := range s.Customers {
		if string(r.customer) == name {
			return true
		}
	}
	return slices.ContainsFunc(s.keys, func(values []byte) bool { return hasValues(r.key, values) })
}

// hasValues reports whether a key, which is values joined by colons, contains these whole values.
func hasValues(key, values []byte) bool {
	for len(key) >= len(values) {
		if rest, ok := bytes.CutPrefix(key, values); ok && (len(rest) == 0 || rest[0] == ':') {
			return true
		}
		next := bytes.IndexByte(key, ':')
		if next < 0 {
			break
		}
		key = key[next+1:]
	}
	return false
}

// Merge returns the answer of several gateways together.
func (q *Query) Merge(answers ...Answer) Answer {
	all := q.newTable(math.MaxInt32 / 2)
	var gateways roster
	unreadable := 0
	for _, a := range answers {
		for _, row := range slices.Concat(a.Rows, a.Rests) {
			all.add(identityOf(&row.Subject), row.Adapted, row.Span)
		}
		gateways.add(roster{a.Writers, a.Peers})
		unreadable += a.Unreadable
	}
	answer := q.answer(all)
	answer.Writers, answer.Peers = gateways.Writers, gateways.Peers
	answer.Unreadable = unreadable
	return answer
}

// answer returns the rows of t that reach into the query's time.
func (q *Query) answer(t *table) (a Answer) {
	rests := newTable(1, math.MaxInt32)
	rows := slices.DeleteFunc(t.rows(), func(r Row) bool { return r.Last < q.From || r.First > q.To })
	slices.SortFunc(rows, q.compare)
	for _, row := range rows {
		if row.IsRest || len(a.Rows) == maxRows {
			rests.addToRest(unique.Make(row.Cause), []Span{row.Span})
		} else {
			a.Rows = append(a.Rows, row)
		}
	}
	a.Rests = slices.SortedFunc(slices.Values(rests.rows()), q.compare)
	return a
}

func (q *Query) compare(a, b Row) int {
	byCount, byTime := cmp.Compare(b.Count, a.Count), cmp.Or(cmp.Compare(b.Last, a.Last), cmp.Compare(b.First, a.First))
	order := cmp.Or(byCount, byTime)
	if q.wantsEpisodes() {
		order = cmp.Or(byTime, byCount)
	}
	return cmp.Or(order, cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Limit, b.Limit))
}
