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
