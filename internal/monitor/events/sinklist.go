package events

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"sync"

	"weir/internal/base/backoff"
	"weir/internal/files/statefile"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
	"weir/internal/usage/journal"
)

const (
	sinkListFile    = "sinks.json"
	sinkListVersion = 1
	// holdingReader keeps the journal's entries until the sinks of the previous process are known. No sink has this name.
	holdingReader = "previous process"
)

// sinkList is the stored form of the sinks for which the journal holds events.
type sinkList struct {
	Version int                     `json:"version"`
	Sinks   map[string]event.Filter `json:"sinks"`
}

// sinkKeeper saves the list of sinks, so that a restart without one of them treats its events as a reload does.
type sinkKeeper struct {
	path    string        // empty keeps nothing
	changed chan struct{} // the sinks were replaced
	stop    func()        // nil before start
}

// startKeeper holds the journal's entries at the first call, so call it before the journal starts. Call ready once the
// workers are in place.
func (s *Stream) startKeeper() (ready func()) {
	k := &s.keeper
	if k.stop != nil || k.path == "" {
		return func() { sink.Signal(k.changed) }
	}
	holding := s.journal.Reader(holdingReader)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	k.stop = func() {
		cancel()
		running.Wait()
	}
	return func() { running.Go(func() { s.keepList(ctx, holding) }) }
}

// keepList retires the sinks that only the previous process had, and then saves each change of the sinks.
func (s *Stream) keepList(ctx context.Context, holding *journal.Reader) {
	saved := s.loadList(ctx)
	unretired := s.retireMissing(ctx, saved, holding)
	for {
		sinks := s.filters()
		for name, types := range unretired {
			if _, back := sinks[name]; back {
				delete(unretired, name)
			} else {
				sinks[name] = types
			}
		}
		if len(sinks)+len(saved) > 0 && !reflect.DeepEqual(sinks, saved) && s.saveList(ctx, sinks) == nil {
			saved = sinks
		}
		if !backoff.SleepOrWake(ctx, saveRetry, s.keeper.changed) { // the journal reports a disk that fails
			return
		}
	}
}

// filters returns what each sink gets, by name.
func (s *Stream) filters() map[string]event.Filter {
	all := map[string]event.Filter{}
	for _, w := range *s.workers.Load() {
		all[w.name] = w.target.Load().Types
	}
	return all
}

func (s *Stream) loadList(ctx context.Context) map[string]event.Filter {
	var list sinkList
	err := s.aside.root.run(ctx, func() error {
		return statefile.Load(s.keeper.path, func(text []byte) error {
			if err := json.Unmarshal(text, &list); err != nil || list.Version == sinkListVersion {
				return err
			}
			return fmt.Errorf("the file has format version %d, but this version of weir supports %d", list.Version, sinkListVersion)
		})
	})
	if err == nil {
		return list.Sinks
	}
	if ctx.Err() == nil {
		s.log.Warn("cannot read the previous list of sinks, so pending events for any removed sink will be lost",
			"file", s.keeper.path, "error", err)
	}
	return nil
}

func (s *Stream) saveList(ctx context.Context, sinks map[string]event.Filter) error {
	text, _ := json.Marshal(sinkList{Version: sinkListVersion, Sinks: sinks}) // strings
	return s.aside.root.run(ctx, func() error { return statefile.Replace(s.keeper.path, text) })
}

// retireMissing sets aside the pending events of the previous sinks that no longer exist. It returns the sinks that it
// did not get to.
func (s *Stream) retireMissing(ctx context.Context, previous map[string]event.Filter, holding *journal.Reader) map[string]event.Filter {
	missing := maps.Clone(previous)
	for name := range s.filters() {
		delete(missing, name)
	}
	var gone []*worker
	for name, types := range missing {
		w := newWorker(Target{Name: name, Types: types}, s.journal, s.aside.of(name), s.log)
		w.active = w.target.Load()
		w.previous = true
		w.stop = func() {} // it never starts
		gone = append(gone, w)
	}
	holding.Remove()
	for _, w := range gone {
		s.journal.Start()
		select {
		case <-s.journal.Loaded():
		case <-ctx.Done():
			return missing
		}
		s.retire(w)
		delete(missing, w.name)
		if n := w.aside.count(); n > 0 {
			s.log.Warn(removedText(w.name, int64(n)))
		}
	}
	return missing
}

func sinkListPath(journalDir string) string {
	if journalDir == "" {
		return ""
	}
	return filepath.Join(journalDir, sinkListFile)
}
