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
	maxRows    = 10_000 // totals in an answer, or episodes after which no further hour is read
)

// Query selects refusals. With Keys or Customers, a row is an episode: refusals that follow each other closely.
// Otherwise a row has all refusals of its subject.
type Query struct {
	From, To  Minute   // inclusive
	Policies  []string // empty for all
	Keys      []string // names of which a key must be one, or have one among its values
	Customers []string // names of which the customer must be one, unless Keys match

	Margin Minute // minutes before From and after To that also count for an episode which reaches into that time
}

// Answer is what one or more gateways have for a Query.
type Answer struct {
	Rows  []Row // episodes with the latest first, or totals with the highest first
	Rests []Row // for each policy, the refusals that have no row of their own; they may belong to any key
	Coverage
}

// Coverage says what an answer includes.
type Coverage struct {
	Writers    []string // gateways whose refusals are included
	Peers      []string // gateways that ran beside those
	Unreadable int      // hours whose files are damaged or can't be read
	IsCut      bool     // whether there were too many episodes to read the hours that are furthest from the query's end
}

func (c *Coverage) add(other Coverage) {
	c.Writers = union(c.Writers, other.Writers)
	c.Peers = union(c.Peers, other.Peers)
	c.Unreadable += other.Unreadable
	c.IsCut = c.IsCut || other.IsCut
}

func (q *Query) wantsEpisodes() bool { return len(q.Keys)+len(q.Customers) > 0 }

func (q *Query) newTable(keep int) *table {
	if q.wantsEpisodes() {
		return newTable(keep, episodeGap)
	}
	return newTable(keep, math.MaxInt32)
}

// Find returns this gateway's refusals, as of the last Collect. Pass the result through Merge.
func (s *Store) Find(ctx context.Context, q Query) (Answer, error) {
	if !q.wantsEpisodes() {
		if err := lock(ctx, s.adding); err != nil {
			return Answer{}, err
		}
		defer func() { <-s.adding }()
	}
	inMemory, err := s.filesInMemory(ctx)
	if err != nil {
		return Answer{}, err
	}
	scan := newScan(q)
	var buffer bytes.Buffer
	for _, start := range scan.order(slices.AppendSeq(s.savedHours(), maps.Keys(inMemory))) {
		if err := ctx.Err(); err != nil {
			return Answer{}, err
		}
		if q.wantsEpisodes() && scan.found.spans >= maxRows {
			scan.IsCut = true
			break
		}
		if content, err := s.read(start, inMemory, &buffer); err != nil || scan.addHour(start, content) != nil {
			scan.Unreadable++
		}
	}
	return q.answer(scan.found.rows(), scan.Coverage), nil
}

func lock(ctx context.Context, l chan<- struct{}) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// filesInMemory returns the files that a Save would write now.
func (s *Store) filesInMemory(ctx context.Context) (map[Minute][]byte, error) {
	if err := lock(ctx, s.disk); err != nil {
		return nil, err
	}
	defer func() { <-s.disk }()
	_ = s.loadOpenHours() // Save reports it.
	s.mu.Lock()
	defer s.mu.Unlock()
	files := maps.Clone(s.unsaved)
	for start, h := range s.open {
		files[start] = encode(h.table, h.gateways)
	}
	return files, nil
}

// scan is one query's way through the files.
type scan struct {
	Query
	from, to Minute // minutes that count for a row
	keys     [][]byte

	found *table
	Coverage

	spans  []Span
	slicer timeslice.Slicer
}

func newScan(q Query) *scan {
	s := &scan{Query: q, from: q.From, to: q.To, found: q.newTable(queryRows)}
	if q.wantsEpisodes() {
		s.from, s.to = q.From-q.Margin, q.To+q.Margin
	}
	for _, key := range q.Keys {
		s.keys = append(s.keys, []byte(key))
	}
	return s
}

// order returns the hours to read, starting with the query's last one.
func (s *scan) order(hours []Minute) []Minute {
	hours = slices.DeleteFunc(hours, func(start Minute) bool { return start < s.from.hour() || start > s.to })
	distance := func(start Minute) Minute { return max(start-s.To.hour(), s.To.hour()-start) }
	slices.SortFunc(hours, func(a, b Minute) int { return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b)) })
	return slices.Compact(hours)
}

func (s *scan) addHour(start Minute, content []byte) error {
	s.slicer.Yield()
	gateways, err := decode(content, func(r *storedRow) {
		from, to := s.from, s.to
		switch {
		case len(s.Policies) > 0 && !slices.Contains(s.Policies, r.Policy):
			return
		case r.IsRest:
			from, to = s.From, s.To
		case s.wantsEpisodes() && !s.matches(r):
			return
		}
		s.spans = r.appendSpans(s.spans[:0], start, from, to)
		if len(s.spans) > 0 {
			s.found.addStored(r, s.spans)
		}
	})
	if gateways.HasLoss {
		err = errDamaged
	}
	if start >= s.From.hour() && start <= s.To {
		s.add(Coverage{Writers: gateways.Writers, Peers: gateways.Peers})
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

// Merge returns the answer of one or more gateways together.
func (q *Query) Merge(answers ...Answer) Answer {
	all := q.newTable(math.MaxInt32 / 2)
	var covered Coverage
	for _, a := range answers {
		for _, row := range slices.Concat(a.Rows, a.Rests) {
			all.add(identityOf(&row.Subject), row.Span)
		}
		covered.add(a.Coverage)
	}

	// An episode is only whole once the gateways' parts of it are joined.
	rows := slices.DeleteFunc(all.rows(), func(r Row) bool { return r.Last < q.From || r.First > q.To })
	return q.answer(rows, covered)
}

// answer sorts rows, and adds up the rests.
func (q *Query) answer(rows []Row, covered Coverage) Answer {
	a := Answer{Coverage: covered}
	rests := newTable(1, math.MaxInt32)
	slices.SortFunc(rows, q.compare)
	for _, row := range rows {
		if row.IsRest || (len(a.Rows) == maxRows && !q.wantsEpisodes()) {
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
