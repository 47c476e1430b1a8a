package control

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/google/btree"
)

// State is the store's content at one revision. It is immutable, and so is everything that its methods return.
type State struct {
	header
	entries *btree.BTreeG[Entry] // copy on write, so a change costs O(log n)

	// A state's successor appends to the same arrays, beyond this state's length.
	history []*Commit
	archive []*Commit // as the records from Floor on have them, perhaps twice
	records []Record  // from Floor on

	liveCommits, liveSize int // of the history without the archived commits

	replaced chan struct{}
}

func emptyState() *State {
	return &State{entries: btree.NewG(16, func(a, b Entry) bool { return a.Key < b.Key }), replaced: make(chan struct{})}
}

// Get returns a key's entry, which is zero if the key is absent.
func (s *State) Get(key string) Entry {
	e, _ := s.entries.Get(Entry{Key: key})
	return e
}

// Entries yields the entries whose keys have a prefix, in the order of keys.
func (s *State) Entries(prefix string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		s.entries.AscendGreaterOrEqual(Entry{Key: prefix}, func(e Entry) bool { return strings.HasPrefix(e.Key, prefix) && yield(e) })
	}
}

// History returns the commits that have not been trimmed, oldest first. Revisions may skip after a Restore or Accept,
// and where routine commits were trimmed.
func (s *State) History() []*Commit { return slices.Clip(s.history) }

// Since returns the commits of the history that are newer than p's revision. whole reports that they are all that lies between
// p and this state.
func (s *State) Since(p Position) (commits []*Commit, whole bool) {
	i, _ := slices.BinarySearchFunc(s.history, p.Revision+1, func(c *Commit, n uint64) int { return cmp.Compare(c.Revision, n) })
	commits = slices.Clip(s.history[i:])
	stripped := len(commits) > 0 && commits[0].archived
	return commits, p.Log == s.Log && p.Revision+uint64(len(commits)) == s.Revision && !stripped
}

// Records returns the log that gives this state, for [Store.Seed].
func (s *State) Records() []Record { return slices.Clip(s.records) }

// Replaced is closed once the store has a newer state.
func (s *State) Replaced() <-chan struct{} { return s.replaced }

// last returns the last record, which is zero in an empty log.
func last(records []Record) Record {
	if len(records) == 0 {
		return Record{}
	}
	return records[len(records)-1]
}

// since returns the records whose number is at least n.
func since(records []Record, n uint64) []Record {
	i, _ := slices.BinarySearchFunc(records, n, func(r Record, n uint64) int { return cmp.Compare(r.N, n) })
	return records[i:]
}

// holds reports whether records has r, byte for byte.
func holds(records []Record, r Record) bool {
	rest := since(records, r.N)
	return len(rest) > 0 && rest[0].N == r.N && bytes.Equal(rest[0].Data, r.Data)
}

// replay builds the state of a whole log. It ignores what lies below the floor.
func replay(records []Record) (*State, error) {
	if len(records) == 0 {
		return emptyState(), nil
	}
	head, err := decode(last(records))
	if err != nil {
		return nil, err
	}
	if records = since(records, head.Floor); records[0].N != head.Floor {
		return nil, fmt.Errorf("%w: record %d is missing", ErrRewound, head.Floor)
	}
	return emptyState().extend(records)
}

// extend returns the state after further records. Calls on one state must take turns, and only the last result may be used.
func (s *State) extend(records []Record) (*State, error) {
	next := *s
	next.entries, next.replaced = s.entries.Clone(), make(chan struct{})
	contents, errs := decodeAll(records)
	for i, r := range records {
		if errs[i] != nil {
			return nil, errs[i]
		}
		c := contents[i]
		if before := last(next.records); before.N > 0 && (r.N != before.N+1 || c.Previous != hash(before.Data)) {
			return nil, fmt.Errorf("%w: record %d does not follow record %d", ErrRewound, r.N, before.N)
		}
		for _, commit := range c.Commits {
			commit.record = r.N
			next.history = append(next.history, commit)
			next.liveCommits++
			next.liveSize += commit.size()
			next.apply(commit)
		}
		for _, e := range slices.Backward(c.Carried) { // see apply
			e.record = r.N
			if commit := archived(e); commit != nil {
				next.archive = append(next.archive, commit)
			} else {
				next.entries.ReplaceOrInsert(e)
			}
		}
		next.header, next.records = c.header, append(next.records, r)
	}
	if next.Partial {
		return nil, ErrRestoring
	}
	if next.Floor != s.Floor {
		next.records = slices.Clone(since(next.records, next.Floor)) // frees the trimmed ones
		next.dropBelowFloor()
	}
	return &next, nil
}

// apply writes a commit's changes to the entries of a state that is not yet shared.
// It goes from the highest key down: the tree then splits off nodes without spare capacity, which halves its memory.
func (s *State) apply(c *Commit) {
	for _, ch := range slices.Backward(c.Changes) {
		if ch.New == "" {
			s.entries.Delete(Entry{Key: ch.Key})
		} else {
			s.entries.ReplaceOrInsert(Entry{Key: ch.Key, Value: ch.New, Revision: c.Revision, Created: ch.Created, record: c.record})
		}
	}
}
