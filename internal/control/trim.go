package control

import (
	"context"
	"errors"
	"slices"
	"time"
)

// maxHistorySize bounds the bytes of history, however few commits they are.
const maxHistorySize = 32 << 20

// trimWhenDue trims after this gateway's own changes, so a fleet needs no leader for it.
func (s *Store) trimWhenDue() {
	for {
		select {
		case <-s.life.Done():
			return
		case <-s.trimDue:
		}
		if err := s.trim(s.life); err != nil && s.life.Err() == nil {
			s.options.Log.Warn("cannot trim the control log; will retry on a later change", "error", err)
		}
	}
}

// maxRoutineSize bounds the bytes of a history that has routine commits. It is low, because they come with many entries.
const maxRoutineSize = 4 << 20

// nextFloor returns the record of the oldest commit to keep where it is. It returns 0 until the history is a quarter over its bounds.
//
// With routine commits the bounds are lower. The other commits are then archived before a gateway of an older release, which
// would drop them, sees a reason to trim.
func (s *State) nextFloor(o *Options) uint64 {
	rest, size := s.history[len(s.history)-s.liveCommits:], s.liveSize
	keep, keepSize := max(1, o.History/2), maxRoutineSize
	over := func() bool { return len(rest) > keep+keep/4 || size > keepSize+keepSize/4 }
	if !over() {
		return 0
	}
	if !slices.ContainsFunc(rest, func(c *Commit) bool { return o.withoutRoutine(c) != c }) {
		keep, keepSize = o.History, maxHistorySize
	}
	if !over() {
		return 0
	}
	for len(rest) > keep || size > keepSize && len(rest) > 1 {
		rest, size = rest[1:], size-rest[0].size()
	}
	return rest[0].record
}

// trim repeats the entries that only old records hold, archives commits, raises the floor, and removes what lies below it.
// The log is whole after each step.
func (s *Store) trim(ctx context.Context) error {
	began := s.State()
	floor := max(began.nextFloor(&s.options), began.unlistedFloor())
	if floor <= began.Floor {
		return nil
	}
	old := began.toArchive(floor, &s.options)
	for e := range began.Entries("") {
		if e.record < floor {
			old = append(old, e)
		}
	}
	for runs := batches(old); ; {
		if err := s.lock(ctx); err != nil {
			return err
		}
		state, err := s.Sync(ctx)
		if err != nil || state.Log != began.Log || state.Floor != began.Floor { // another gateway has restored or trimmed
			s.unlock()
			return err
		}
		next := content{header: state.header}
		if len(runs) > 0 {
			next.Carried = slices.DeleteFunc(slices.Clone(runs[0]), func(e Entry) bool { return state.Get(e.Key).record != e.record })
		} else {
			next.Floor, next.Trimmed = floor, time.Now().UTC()
		}
		err = s.write(ctx, state, next)
		s.unlock()
		switch {
		case errors.Is(err, ErrBehind):
		case err != nil:
			return err
		case len(runs) > 0:
			runs = runs[1:]
		default:
			return s.removeBelow(ctx, floor)
		}
	}
}

func (s *Store) removeBelow(ctx context.Context, floor uint64) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return s.log.Trim(ctx, floor)
}
