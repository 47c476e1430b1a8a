package control

import (
	"context"
	"fmt"
	"unicode/utf8"
)

// UnlistedPrefix begins the keys that gateways write for themselves, with [Store.SetUnlisted]. No commit may change one.
const UnlistedPrefix = "unlisted/"

// maxUnlistedRecords is how many records without a commit make a trim due.
const maxUnlistedRecords = 4000

// SetUnlisted replaces the value of UnlistedPrefix+name with what edit makes of it. The write has no commit and no revision,
// so it is not in the history and can't be undone. It is a carried entry, which older releases keep too, and which can't be
// deleted. If another writer was first, edit is called again. The errors are those of [Store.Change].
func (s *Store) SetUnlisted(ctx context.Context, name string, edit func(old string) (string, error)) error {
	key := UnlistedPrefix + name
	return s.appendNext(ctx, func(state *State) (*content, error) {
		old := state.Get(key).Value
		value, err := edit(old)
		if err != nil || value == old {
			return nil, err
		}
		entry := Entry{Key: key, Value: value}
		switch {
		case value == "" || !utf8.ValidString(key) || !utf8.ValidString(value):
			return nil, fmt.Errorf("%q or its value is empty or not UTF-8", key)
		case entry.size() > MaxRecord/2:
			return nil, ErrTooLarge
		}
		return &content{header: state.header, Carried: []Entry{entry}}, nil
	})
}

// unlistedFloor returns a floor that halves a log with too many unlisted writes, or else 0.
func (s *State) unlistedFloor() uint64 {
	if len(s.records)-s.liveCommits <= maxUnlistedRecords {
		return 0
	}
	return s.records[len(s.records)/2].N
}

// lastCommit returns the record of the latest commit, which is zero if a trim has removed it. Records are chained, so a log
// that has this record lacks no commit of s.
func (s *State) lastCommit() Record {
	if s.liveCommits == 0 {
		return Record{}
	}
	return since(s.records, s.history[len(s.history)-1].record)[0]
}

// logHolds reports whether the log can be read and has r.
func (s *Store) logHolds(ctx context.Context, r Record) bool {
	page, err := s.read(ctx, r.N, readTimeout)
	return err == nil && holds(page.Records, r)
}
