package proof

import (
	"context"
	"encoding/json"
	"time"

	"weir/internal/usage/pgbooks"
)

// compareEvery is how often all entries are compared with the database's. A restore may have set some back.
const compareEvery = 10 * time.Minute

// Database keeps a copy of the ledger, for gateways that share it but not a cluster. *pgbooks.Books implements it.
type Database interface {
	ReadRuns(ctx context.Context, cursor int64) (pgbooks.Runs, error)
	WriteRuns(ctx context.Context, entries map[string]json.RawMessage) error
}

// sharedLedger keeps the ledger and its copy in the database alike.
type sharedLedger struct {
	database Database
	ledger   *ledger
	own      string // the name of this run

	turn     chan struct{}    // holds a token during a sync, and guards the rest
	stored   map[string]int64 // the versions that the database has, by key
	cursor   int64            // of the database
	written  uint64           // a cursor of the ledger
	compared time.Time
}

func newSharedLedger(database Database, l *ledger, own string) *sharedLedger {
	return &sharedLedger{database: database, ledger: l, own: own, turn: make(chan struct{}, 1)}
}

// sync reads what is new in the database, and writes what it lacks.
func (s *sharedLedger) sync(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(s.compared) >= compareEvery {
		s.forget()
	}
	total, err := s.read(ctx)
	if err == nil && total != len(s.stored) { // it was restored
		s.forget()
		_, err = s.read(ctx)
	}
	if err != nil {
		return err
	}
	return s.write(ctx)
}

func (s *sharedLedger) forget() {
	s.stored = map[string]int64{}
	s.cursor = 0
	s.written = 0
	s.compared = time.Now()
}

// read merges the database's new entries, and returns how many it has in all.
func (s *sharedLedger) read(ctx context.Context) (total int, err error) {
	runs, err := s.database.ReadRuns(ctx, s.cursor)
	if err != nil {
		return 0, err
	}
	news := entries{}
	for key, text := range runs.Entries {
		var e entry
		if json.Unmarshal(text, &e) == nil {
			news[key] = e
		}
		s.stored[key] = e.Version
	}
	s.ledger.merge(news)
	s.cursor = runs.Cursor
	return runs.Total, nil
}

func (s *sharedLedger) write(ctx context.Context) error {
	changed, cursor := s.ledger.since(s.written)
	lacking := map[string]json.RawMessage{}
	for key, e := range changed {
		version, known := s.stored[key]
		othersHeartbeat := known && key != s.own && e.Run != nil && !e.Run.Ended && e.Run.Shared
		if e.Version > version && !othersHeartbeat {
			lacking[key], _ = json.Marshal(e) // strings, numbers and times cannot fail
		}
	}
	if len(lacking) > 0 {
		if err := s.database.WriteRuns(ctx, lacking); err != nil {
			return err
		}
	}
	for key := range lacking {
		s.stored[key] = changed[key].Version
	}
	s.written = cursor
	return nil
}
