package control

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// A trim keeps the commits that are not routine by archiving them: it repeats each as a carried entry under archivePrefix.
// A State lists them in its history, and not among its entries. Older releases take them for entries of an unknown kind,
// so their trims and backups keep them too.
const archivePrefix = "history/"

// archived returns the commit that a carried entry holds, or nil if it is an ordinary entry.
func archived(e Entry) *Commit {
	if !strings.HasPrefix(e.Key, archivePrefix) {
		return nil
	}
	c := &Commit{record: e.record, archived: true}
	if json.Unmarshal([]byte(e.Value), c) != nil {
		return nil
	}
	return c
}

// withoutRoutine returns c without its routine changes, or nil if it has only those.
func (o *Options) withoutRoutine(c *Commit) *Commit {
	isRoutine := func(ch Change) bool { return o.Routine != nil && o.Routine(ch.Key) }
	switch {
	case !slices.ContainsFunc(c.Changes, isRoutine):
		return c
	case !slices.ContainsFunc(c.Changes, func(ch Change) bool { return !isRoutine(ch) }):
		return nil
	}
	rest := *c
	rest.Changes = slices.DeleteFunc(slices.Clone(c.Changes), isRoutine)
	return &rest
}

// toArchive returns the entries for the commits that a new floor would drop, as far as the bounds of the history have room for them.
func (s *State) toArchive(floor uint64, o *Options) (entries []Entry) {
	count, size := 0, 0
	for _, whole := range slices.Backward(s.history) {
		c := o.withoutRoutine(whole)
		if c == nil {
			continue
		}
		count++
		size += c.size()
		if count > o.History || size > maxHistorySize {
			break
		}
		if c.record >= floor {
			continue
		}
		text, _ := json.Marshal(c) // it was JSON before
		key := archivePrefix + strconv.FormatUint(c.Revision, 10)
		e := Entry{Key: key, Value: string(text), Revision: c.Revision, Created: c.Revision}
		if e.size() > MaxRecord/2 {
			if data, err := (content{Carried: []Entry{e}}).encode(); errors.Is(err, ErrTooLarge) || len(data) > MaxRecord-headerRoom {
				break // earlier commits go too, because a history with a hole can't be undone
			}
		}
		entries = append(entries, e)
	}
	return entries
}

// dropBelowFloor makes the history of the commits that the log still holds, archived or not.
func (s *State) dropBelowFloor() {
	gone := func(c *Commit) bool { return c.record < s.Floor }
	s.archive = slices.DeleteFunc(slices.Clone(s.archive), gone)
	live := slices.DeleteFunc(slices.Clone(s.history), func(c *Commit) bool { return gone(c) || c.archived })
	s.liveCommits = len(live)
	s.liveSize = 0
	for _, c := range live {
		s.liveSize += c.size()
	}
	s.history = append(s.leadingTo(live), live...)
}

// leadingTo returns the archived commits that precede live, oldest first. It ends at a commit that disagrees with the later ones,
// as after a trim by an older release that dropped commits between them.
func (s *State) leadingTo(live []*Commit) (older []*Commit) {
	if len(s.archive) == 0 {
		return nil
	}
	next := s.Revision + 1
	values := map[string]string{} // from before the commit with the revision next
	stepBack := func(c *Commit) {
		next = c.Revision
		for _, ch := range c.Changes {
			values[ch.Key] = ch.Old
		}
	}
	disagrees := func(ch Change) bool {
		value, changed := values[ch.Key]
		if !changed {
			value = s.Get(ch.Key).Value
		}
		return value != ch.New
	}
	for _, c := range slices.Backward(live) {
		stepBack(c)
	}
	newestFirst := func(a, b *Commit) int {
		return cmp.Or(cmp.Compare(b.Revision, a.Revision), cmp.Compare(b.record, a.record))
	}
	for _, c := range slices.SortedFunc(slices.Values(s.archive), newestFirst) {
		if c.Revision >= next {
			continue // a copy
		}
		if slices.ContainsFunc(c.Changes, disagrees) {
			break
		}
		stepBack(c)
		older = append(older, c)
	}
	slices.Reverse(older)
	return older
}
