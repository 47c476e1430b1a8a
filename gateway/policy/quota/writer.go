package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/base/timeslice"
	"weir/internal/files/store"
)

const (
	saveEvery   = 100 * time.Millisecond // the usual pause between two writes
	pauseFactor = 10                     // a pause is this many times the last write, so a large table is written less often
	largeBatch  = 1000                   // counts from which a write is that expensive
	maxPause    = 5 * time.Second
	expireEvery = time.Hour
	maxSkew     = time.Minute // if the process clock and the wall clock differ by more, nothing is deleted
)

// Store is where quotas are kept: a *store.Store, or a test's faulty disk. A call may block forever. All calls come from one goroutine.
type Store interface {
	SaveCounts(counts []store.Count, notes map[string][]byte) error
	LoadCounts(after int64, each func(*store.Count) error) error
	LoadNote(name string, read func([]byte) error) error
	ExpireCounts(from, to int64) error

	// These three handle the records of a [Former].
	Load(policy string, each func(store.Record)) error
	Expire(policy string, before int64) (int, error)
	Retain(policies []string) error

	Renew() (renewed bool, err error)
	Skipped() int64
	Close() error
}

// writer is the goroutine that opens, reads, writes and closes one store. At most one runs at a time.
type writer struct {
	log    *slog.Logger
	epoch  int64
	ledger *ledger
	loads  chan *loading
	life   context.Context
	stop   context.CancelFunc // makes it write what is left, and end
	done   chan struct{}      // closed when it has ended
	lost   error              // after done: what a restart forgets

	active atomic.Bool  // a configuration with this store is in force
	busy   atomic.Int64 // mono.Time at which the current disk operation began; 0: there is none
	saved  atomic.Int64 // mono.Time up to which all spending is on disk

	trouble  atomic.Value // a string: why the last write failed
	restored atomic.Bool  // the node's counts have been read
	imported sync.Map     // the identities of the formers that have been read

	// Only the goroutine uses these.
	kept    countWriter
	store   Store
	expired mono.Time
	failing bool // already logged
}

// loading asks the writer to restore quotas.
type loading struct {
	read func() error
	done chan error
}

func (w *writer) run(open func() (Store, error), opened chan<- error) {
	if err := w.disk(func() (err error) { w.store, err = open(); return err }); err != nil {
		close(w.done) // first, so that the caller can try again at once
		opened <- err
		return
	}
	defer close(w.done)
	opened <- nil
	t := time.NewTimer(saveEvery)
	defer t.Stop()
	for {
		select {
		case <-w.life.Done():
			w.lost = w.save()
			if w.restored.Load() {
				w.ledger.node.SaveAll() // after the quotas, in case the time runs out
				w.lost = w.save()
				w.ledger.node.SetSaving(false)
			}
			if err := w.disk(w.store.Close); err != nil {
				w.lost = errors.Join(w.lost, fmt.Errorf("quotas: %w", err))
			}
			return
		case l := <-w.loads:
			l.done <- w.disk(l.read)
		case <-t.C:
			began := mono.Now()
			w.save() //nolint:errcheck // it is logged and retried
			w.expire(mono.Now(), time.Now())
			t.Reset(w.pause(mono.Now().Sub(began)))
			w.expireCounts(mono.Now())
		}
	}
}

// pause returns how long to wait after a write. A few counts cost no more than the disk's delay, so they are written often.
func (w *writer) pause(took time.Duration) time.Duration {
	if took < time.Millisecond { // There was next to nothing to write.
		return backoff.UntilBeat(saveEvery)
	}
	if w.restored.Load() && w.kept.batch < largeBatch {
		return saveEvery
	}
	return min(max(saveEvery, pauseFactor*timeslice.WorkIn(took)), maxPause)
}

// disk runs one disk operation, so that others can see how long it takes.
func (w *writer) disk(f func() error) error {
	w.busy.Store(int64(mono.Now()))
	defer w.busy.Store(0)
	return f()
}

func (w *writer) busyFor(now mono.Time) time.Duration {
	if since := w.busy.Load(); since != 0 {
		return now.Sub(mono.Time(since))
	}
	return 0
}

func (w *writer) hangs() error {
	return fmt.Errorf("the disk has not responded for %s", w.busyFor(mono.Now()).Round(time.Millisecond))
}

func (w *writer) savedUntil() string { return mono.Time(w.saved.Load()).Wall().Format(time.RFC3339) }

func (w *writer) ended() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// renewFile has a store write its file again if that was removed, also while no count changes.
func (w *writer) renewFile() error {
	return w.disk(func() error {
		renewed, err := w.store.Renew()
		if renewed {
			w.log.Warn("quota.db was removed while in use, and has been recreated: to reset the quotas, stop the gateway first")
		}
		return err
	})
}

// save writes what has changed. After a failure the counts stay pending for the next call.
func (w *writer) save() error {
	if !w.active.Load() {
		return nil
	}
	now := mono.Now()
	err := cmp.Or(w.saveCounts(), w.renewFile())
	switch {
	case err == nil && w.failing:
		w.log.Info("quotas are being saved again")
	case err != nil && !w.failing:
		w.log.Error("cannot save quotas, will retry; unsaved changes to usage counters will be lost on restart", "error", err)
	}
	w.failing = err != nil
	if w.failing {
		w.trouble.Store(err.Error())
		return fmt.Errorf("quotas: changes to usage counters since %s are lost: %w", w.savedUntil(), err)
	}
	w.trouble.Store("")
	w.saved.Store(int64(now))
	return nil
}

// expire deletes old periods and long-removed policies, once an hour and not in the first hour of the process. It does nothing if
// the wall clock has been set since the start, because either clock may be the wrong one.
func (w *writer) expire(now mono.Time, wall time.Time) {
	if !w.active.Load() || now.Sub(w.expired) < expireEvery {
		return
	}
	w.expired = now
	own := time.Unix(0, w.epoch+int64(now))
	if wall.Sub(own).Abs() > maxSkew {
		return
	}
	var ids []string
	for identity := range w.imported.Range {
		ids = append(ids, identity.(string))
	}
	if err := w.disk(func() error { return w.expireEarlier(own) }); err != nil {
		w.log.Warn("cannot delete old quota periods from disk", "error", err)
	}
	if err := w.disk(func() error { return w.store.Retain(ids) }); err != nil {
		w.log.Warn("cannot delete the quotas of removed policies from disk", "error", err)
	}
}
