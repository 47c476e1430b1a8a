package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/base/timeslice"
	"weir/limiter"
	"weir/store"
)

const (
	saveEvery   = 100 * time.Millisecond // the usual pause between two writes
	pauseFactor = 10                     // a pause is this many times the last write, so a large table is written less often
	largeBatch  = 1000                   // counts from which a write is that expensive
	maxPause    = 5 * time.Second
	expireEvery = time.Hour
	maxSkew     = time.Minute // if the process clock and the wall clock differ by more, nothing is deleted
)

// Store is where quotas are kept; *store.Store is one. A call may block forever. All calls come from one goroutine.
//
// With [Keeper.Keep], a store of your own gets two kinds of records. Return both as they were saved.
//   - In a plain record, Window is the start of a period, and Used is a key's units. In a fleet that includes what this gateway
//     knows of the others' spending. Each unit is in one plain record, so add up those of a period. A record of an older version
//     keeps its units for a downgrade, even after a reset, and a new record has the units that were spent since.
//   - The records of the policies "weir counts 1" and "weir notes 1" have encoded fields. The counts are restored from these.
type Store interface {
	Load(policy string, each func(store.Record)) error
	Save(batch []store.Change) error
	Expire(policy string, before int64) (int, error)
	Retain(policies []string) error
	Skipped() int64
	Close() error
}

// Quota is a quota's limiter in one configuration. A request that may still charge the limiter must keep the Quota reachable:
// the counts of a removed quota are written until it has been garbage collected.
type Quota struct {
	Identity string
	Limiter  *limiter.Limiter
	Calendar limiter.Calendar
}

// counts are the quotas in memory. They outlive a writer. mu is never held during I/O.
type counts struct {
	mu      sync.Mutex
	inForce []*Quota
	held    map[string]*holding // by identity: those in force, and removed ones that requests may still use
	pending pending             // belongs to the running writer, which needs no lock for it
}

// holding is a limiter and the quotas that share it.
type holding struct {
	limiter *limiter.Limiter
	users   []weak.Pointer[Quota]
}

func (h *holding) hold(q *Quota) {
	user := weak.Make(q)
	h.users = append(slices.DeleteFunc(h.users, func(p weak.Pointer[Quota]) bool { return p == user || p.Value() == nil }), user)
}

// pending is the latest count of every key that is not on disk yet.
type pending map[string]map[limiter.Key]tally // by identity

// tally is how much is used of the window that starts at that second.
type tally struct{ window, used int64 }

// collect adds what has changed since the last call to pending, and retires the limiters that are no longer used.
func (c *counts) collect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.held {
		// Check first: the last user may charge the limiter right until it lets go.
		inUse := slices.ContainsFunc(h.users, func(p weak.Pointer[Quota]) bool { return p.Value() != nil })
		h.limiter.Changed(func(k limiter.Key, window, used int64) {
			c.pending.put(id, k, tally{window, used})
		})
		if !inUse {
			h.limiter.Retire()
			delete(c.held, id)
		}
	}
}

func (p pending) put(identity string, k limiter.Key, t tally) {
	if p[identity] == nil {
		p[identity] = map[limiter.Key]tally{}
	}
	p[identity][k] = t
}

func (p pending) changes() (list []store.Change) {
	for id, keys := range p {
		list = slices.Grow(list, len(keys))
		for k, t := range keys {
			r := store.Record{Key: bytesOf(k), Window: t.window, Used: t.used}
			list = append(list, store.Change{Policy: id, Record: r})
		}
	}
	return list
}

// writer is the goroutine that opens, reads, writes and closes one store. At most one runs at a time.
type writer struct {
	log    *slog.Logger
	epoch  int64
	counts *counts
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
	read      func() error
	quotas    []*Quota
	cancelled atomic.Bool
	done      chan error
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
			if w.restored.Load() && w.ledger.node != nil {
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
	if w.kept.store != nil && w.kept.batch < largeBatch {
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
	s, ok := w.store.(*store.Store)
	if !ok {
		return nil
	}
	return w.disk(func() error {
		renewed, err := s.Renew()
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
	err := w.saveCounts() // first, because it may add records
	err = cmp.Or(errors.Join(w.saveRecords(), err), w.renewFile())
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

func (w *writer) saveRecords() error {
	c := w.counts
	c.collect()
	if len(c.pending) == 0 {
		return nil
	}
	err := w.disk(func() error { return w.store.Save(c.pending.changes()) })
	if err == nil {
		clear(c.pending)
	}
	return err
}

// load restores limiters. A pending count is newer than the disk's, so it wins even if it is lower.
func (w *writer) load(l *loading) error {
	for _, q := range l.quotas {
		newer, now := w.counts.pending[q.Identity], mono.Now()
		lost, skipped := 0, w.store.Skipped()
		restore := func(key limiter.Key, t tally) {
			if !l.cancelled.Load() && !q.Limiter.Restore(key, t.window, t.used, now) {
				lost++
			}
		}
		err := w.store.Load(q.Identity, func(r store.Record) {
			key := keyOf(r.Key)
			if _, ok := newer[key]; !ok {
				restore(key, tally{r.Window, r.Used})
			}
		})
		for key, t := range newer {
			restore(key, t)
		}
		if skipped = w.store.Skipped() - skipped; lost > 0 || skipped > 0 {
			w.log.Error("some of a quota's usage counters could not be restored", "policy", q.Limiter.Name(), "without_room", lost, "damaged", skipped)
		}
		if err != nil {
			return fmt.Errorf("policy %s: %w", q.Limiter.Name(), err)
		}
	}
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
	w.counts.mu.Lock()
	quotas := w.counts.inForce
	w.counts.mu.Unlock()
	ids := w.expireUnits(own)
	for _, q := range quotas {
		ids = append(ids, q.Identity)
		err := w.disk(func() error {
			_, err := w.store.Expire(q.Identity, outdated(q.Calendar, own))
			return err
		})
		if err != nil {
			w.log.Warn("cannot delete old quota periods from disk", "policy", q.Limiter.Name(), "error", err)
		}
	}
	if err := w.disk(func() error { return w.expireEarlier(own) }); err != nil {
		w.log.Warn("cannot delete old quota periods from disk", "error", err)
	}
	if err := w.disk(func() error { return w.store.Retain(ids) }); err != nil {
		w.log.Warn("cannot delete the quotas of removed policies from disk", "error", err)
	}
}

// outdated returns the start of the oldest window worth keeping, in Unix seconds: two periods before the current one.
func outdated(c limiter.Calendar, now time.Time) int64 {
	start, _ := c.Around(now)
	for range 2 {
		start, _ = c.Around(start.Add(-time.Nanosecond))
	}
	return start.Unix()
}
