package control

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"weir/internal/base/backoff"
)

const (
	changeTimeout = 20 * time.Second       // to win a number against other writers
	writeTimeout  = 8 * time.Second        // to learn the outcome of a write
	awayTimeout   = 500 * time.Millisecond // for a store that is known to be away

	// A writer that lost its number pauses, because two busy writers would otherwise do most of their work twice.
	yieldFor  = 120 * time.Millisecond
	maxYields = 3
)

// An Edit returns new values by key; an empty value deletes its key. Keys and values are UTF-8.
type Edit func(*State) (map[string]string, error)

// Change commits an edit of the latest state, all or nothing. If another writer was first, it calls edit again with the newer state.
// It returns the completed commit, or nil if nothing differs. State has the change by then.
//
// An error is edit's own, or wraps ErrAway, ErrRewound, ErrTooLarge or ErrUncertain. Only after the last may the change take effect.
func (s *Store) Change(ctx context.Context, c Commit, edit Edit) (*Commit, error) {
	err := s.appendNext(ctx, func(state *State) (*content, error) {
		values, err := edit(state)
		if err != nil {
			return nil, err
		}
		c.stamp(state.Revision + 1)
		if c.Changes, err = state.changes(values); err != nil || len(c.Changes) == 0 {
			return nil, err
		}
		next := &content{header: state.header, Commits: []*Commit{&c}}
		next.Revision = c.Revision
		return next, nil
	})
	if err != nil || len(c.Changes) == 0 {
		return nil, err
	}
	return &c, nil
}

// appendNext writes the record that build makes of the latest state, unless that is nil. It repeats if another writer was first.
func (s *Store) appendNext(ctx context.Context, build func(*State) (*content, error)) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := s.failFast(ctx); err != nil {
		return err
	}
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.unlock()
	for lost := 0; ; lost++ {
		if err := s.failFast(ctx); err != nil {
			return err
		}
		state, err := s.sync(ctx, true)
		if err != nil {
			return err
		}
		next, err := build(state)
		if err != nil || next == nil {
			return err
		}
		if next.Log == "" {
			next.Log, next.Floor = rand.Text(), 1
		}
		if err = s.write(ctx, state, *next); errors.Is(err, ErrBehind) {
			if lost < maxYields {
				backoff.Sleep(ctx, yieldFor)
			}
			continue
		} else if err != nil {
			return err
		}
		select {
		case s.trimDue <- struct{}{}:
		default:
		}
		return nil
	}
}

func (c *Commit) stamp(revision uint64) {
	c.ID, c.Revision, c.Time = rand.Text(), revision, time.Now().UTC()
}

// changes returns the values that differ from s, as the next revision's changes.
func (s *State) changes(values map[string]string) (changes []Change, err error) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		old, value := s.Get(key), values[key]
		if !utf8.ValidString(key) || !utf8.ValidString(value) {
			return nil, fmt.Errorf("%q or its value is not UTF-8", key)
		}
		if old.Value == "" {
			old.Created = s.Revision + 1
		}
		if old.Value != value {
			changes = append(changes, Change{key, old.Value, value, old.Created})
		}
	}
	return changes, nil
}

// failFast gives a store that is known to be away only a moment to show that it is back.
func (s *Store) failFast(ctx context.Context) error {
	s.mu.Lock()
	trouble := s.trouble
	s.mu.Unlock()
	if errors.Is(trouble, ErrAway) {
		if _, err := s.read(ctx, last(s.State().records).N+1, awayTimeout); err != nil {
			return trouble
		}
	}
	return nil
}

func (s *Store) lock(ctx context.Context) error {
	select {
	case s.writing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: earlier changes are still pending", ErrAway)
	}
}

func (s *Store) unlock() { <-s.writing }

// write appends c after state's last record, and publishes it. ErrBehind means that another record has the number.
func (s *Store) write(ctx context.Context, state *State, c content) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrAway, ctx.Err())
	}
	before := last(state.records)
	c.Previous = hash(before.Data)
	data, err := c.encode()
	if err != nil {
		return err
	}
	if len(c.Commits) > 0 && len(data) > MaxRecord-headerRoom {
		return ErrTooLarge
	}
	r := Record{N: before.N + 1, Data: data}

	// From here on the caller's deadline does not count: giving up early would leave the outcome open.
	ctx, cancel := context.WithTimeout(s.life, writeTimeout)
	defer cancel()
	send := func() error {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout/2)
		defer cancel()
		return s.append(ctx, r.N, r.Data)
	}
	if err = send(); errors.Is(err, ErrBehind) || errors.Is(err, ErrAway) {
		return err
	}

	// If the reply was lost, look at which record has the number. While none has, sending it again is harmless.
	for cause := err; err != nil; {
		if !backoff.Sleep(ctx, retryEvery/5) {
			return fmt.Errorf("%w: %v", ErrUncertain, cause) //nolint:errorlint // the cause must not match another sentinel
		}
		switch now, readErr := s.catchUp(ctx); {
		case readErr != nil, now.Floor > r.N:
		case holds(now.records, r):
			return nil
		case last(now.records).N >= r.N:
			return ErrBehind
		case now == state:
			err = send()
		}
	}
	_, err = s.advance([]Record{r})
	return err
}
