package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/internal/base/backoff"
)

const (
	pollEvery   = 2 * time.Second        // the longest that a lost notification delays a change
	retryEvery  = 250 * time.Millisecond // while the store is away
	readTimeout = 4 * time.Second        // for a short read; long enough for an election
	pageTimeout = 30 * time.Second       // for each page of a whole log
	peerTimeout = 500 * time.Millisecond
)

// follow reads the log whenever it grows, until the store is closed.
func (s *Store) follow() {
	for s.life.Err() == nil {
		state, err := s.Sync(s.life)
		if err != nil {
			backoff.Sleep(s.life, retryEvery)
			continue
		}
		ctx, cancel := context.WithTimeout(s.life, pollEvery)
		s.log.Wait(ctx, last(state.records).N)
		cancel()
		backoff.Sleep(s.life, 20*time.Millisecond) // batches a burst of changes, and paces a Wait that fails at once
	}
}

// Sync returns a state with every change that was committed before the call. Its errors wrap ErrAway or ErrRewound.
func (s *Store) Sync(ctx context.Context) (*State, error) { return s.sync(ctx, false) }

// sync also compares the log with the peers: at first, after a failure, while it is empty, and before a write that follows a pause.
func (s *Store) sync(ctx context.Context, toWrite bool) (*State, error) {
	if err := s.Lost(); err != nil && s.options.Shared == nil {
		return nil, err
	}
	s.mu.Lock()
	witnessed := s.trouble == nil && !s.witnessed.IsZero() && (!toWrite || time.Since(s.witnessed) < pollEvery)
	s.mu.Unlock()
	state, err := s.catchUp(ctx)
	if err == nil && (!witnessed || state.Revision == 0) && s.options.Peers != nil {
		// Peers are asked before the read, so a healthy log has everything that they know.
		peers := s.peers(ctx)
		state, err = s.catchUp(ctx)
		for name, p := range peers {
			if err == nil && p.ahead(state.Position) {
				err = fmt.Errorf("%w: the store is at revision %d, but gateway %s has seen revision %d", ErrRewound, state.Revision, name, p.Revision)
			}
		}
		if err == nil {
			s.mu.Lock()
			s.witnessed = time.Now()
			s.mu.Unlock()
		}
	}
	if err == nil {
		s.recovered(false)
	}
	if ctx.Err() == nil { // a caller that gave up says nothing about the store
		s.report(err)
	}
	return state, err
}

func (s *Store) peers(ctx context.Context) map[string]Position {
	if s.options.Peers == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return s.options.Peers(ctx)
}

// report records the store's health, and logs when it changes.
func (s *Store) report(err error) {
	s.mu.Lock()
	changed := (err == nil) != (s.trouble == nil) || errors.Is(err, ErrRewound) != errors.Is(s.trouble, ErrRewound)
	if s.trouble = err; changed {
		s.since = time.Now()
	}
	if err == nil {
		s.confirmed = time.Now()
	}
	isStarting := s.confirmed.IsZero()
	s.mu.Unlock()
	switch log, revision := s.options.Log, s.State().Revision; {
	case !changed:
	case err == nil:
		log.Info("the control store is available", "revision", revision)
	case errors.Is(err, ErrRewound):
		log.Error("the control store was emptied or rolled back: this gateway keeps its state until you run `weir control restore` "+
			"or `weir control accept`",
			"revision", revision, "error", err)
	case isStarting && s.options.QuietStart:
	case isStarting: // The other members may be starting too. The status and an alert report it if it lasts.
		log.Info("the control store is unavailable so far: requests are served, but changes are refused", "revision", revision, "error", err)
	default:
		log.Warn("the control store is unavailable: requests are still served, but changes are refused", "revision", revision, "error", err)
	}
}

// catchUp reads to the end of the log, and publishes what it can trust.
func (s *Store) catchUp(ctx context.Context) (*State, error) {
	for {
		was := s.State()
		known := last(was.records)
		page, err := s.read(ctx, known.N, readTimeout)
		if err != nil {
			return nil, err
		}
		if known.N == 0 && page.Last == 0 {
			return was, nil
		}

		// Usually the log goes on from the last record that this gateway knows.
		if holds(page.Records, known) {
			if state, err := s.advance(page.Records); err == nil && last(state.records).N >= page.Last {
				return state, nil
			} else if err == nil {
				continue
			}
		}

		// Otherwise its last record must explain why not.
		if page, err = s.read(ctx, page.Last, readTimeout); err != nil {
			return nil, err
		}
		if len(page.Records) == 0 && was.Revision == 0 { // only unlisted entries are lost, and their owners write them again
			s.replace(was, emptyState())
			return s.State(), nil
		}
		if len(page.Records) == 0 {
			return nil, fmt.Errorf("%w: the store is empty, but this gateway has seen revision %d", ErrRewound, was.Revision)
		}
		state, err := s.readReplacement(ctx, was, last(page.Records))
		if err != nil {
			return nil, err
		}
		s.keepDiscarded(was, state)
		if s.replace(was, state) {
			return state, nil
		}
	}
}

// readReplacement returns the state of a log that ends in the record end and does not continue was, if it may replace was.
// A log that has lost only unlisted writes may do so, because their owners repeat them.
func (s *Store) readReplacement(ctx context.Context, was *State, end Record) (*State, error) {
	head, err := decode(end)
	if err != nil {
		return nil, err
	}
	commit := was.lastCommit()
	if err := s.mayReplace(was, head.header); err != nil && (commit.N < head.Floor || !s.logHolds(ctx, commit)) {
		return nil, err
	}
	state, err := s.readAll(ctx, head.Floor)
	if err == nil && !holds(state.records, commit) {
		err = s.mayReplace(was, state.header) // the log may have changed again
	}
	return state, err
}

// mayReplace returns nil if a log that does not continue was may replace it.
func (s *Store) mayReplace(was *State, h header) error {
	switch {
	case was.Revision == 0, h.Epoch > was.Epoch:
		return nil
	case h.Log != was.Log:
		return fmt.Errorf("%w: the store contains a different log at revision %d, but this gateway has seen revision %d", ErrRewound, h.Revision, was.Revision)
	case h.Floor > last(was.records).N && s.contradicted.Load() != was: // trimmed while this gateway was away
		return nil
	}
	s.contradicted.Store(was)
	return fmt.Errorf("%w: the store is at revision %d, which has diverged from this gateway's revision %d", ErrRewound, h.Revision, was.Revision)
}

func (s *Store) read(ctx context.Context, from uint64, timeout time.Duration) (Page, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	page, err := s.log.Read(ctx, from)
	if err != nil && !errors.Is(err, ErrAway) {
		err = fmt.Errorf("%w: %w", ErrAway, err)
	}
	return page, err
}

// readAll replays the log. A trim between two pages does no harm: it removes only what lies below the last record's floor.
func (s *Store) readAll(ctx context.Context, from uint64) (*State, error) {
	var records []Record
	for {
		page, err := s.read(ctx, from, pageTimeout)
		if err != nil {
			return nil, err
		}
		records = append(records, page.Records...)
		if from = last(records).N + 1; from > page.Last || len(page.Records) == 0 {
			return replay(records)
		}
	}
}

// advance publishes the records that follow the current state. It skips those that another goroutine has published.
func (s *Store) advance(records []Record) (*State, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.State()
	if records = since(records, last(was.records).N+1); len(records) == 0 {
		return was, nil
	}
	state, err := was.extend(records)
	if err == nil {
		s.state.Store(state)
		close(was.replaced)
	}
	return state, err
}

// replace publishes state, unless was has been replaced already.
func (s *Store) replace(was, state *State) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.state.CompareAndSwap(was, state) {
		return false
	}
	close(was.replaced)
	return true
}

// Seed gives a gateway without any state the [State.Records] of another, so that it can start while the store is away.
func (s *Store) Seed(records []Record) error {
	state, err := replay(records)
	if was := s.State(); err == nil && was.Revision == 0 {
		s.replace(was, state)
		s.recovered(false)
	}
	return err
}

// Learn takes newer [State.Records] of another gateway, for the time in which this one can't read the log. They may begin with the
// last record that this gateway knows, or else must be complete.
func (s *Store) Learn(records []Record) error {
	was := s.State()
	if holds(records, last(was.records)) {
		_, err := s.advance(records)
		return err
	}
	state, err := replay(records)
	if err != nil || !state.ahead(was.Position) {
		return err
	}
	if err := s.mayReplace(was, state.header); err != nil {
		return err
	}
	s.keepDiscarded(was, state)
	s.replace(was, state)
	return nil
}
