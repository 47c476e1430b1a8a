package quota

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/timeslice"
	"weir/internal/files/store"
	"weir/limiter"
	"weir/limiter/escrow"
)

const (
	rosterNote = "roster"
	originNote = "origin"

	expireCountsEvery = time.Minute
	keepFormerFor     = 93 * 24 * time.Hour // a record's window, and two more months
	maxClusterNames   = 8

	// The file keeps a larger batch where older versions don't find it, until a small or empty one follows.
	foldedBatch = 16

	// A transaction holds each page that it changes in memory, so more counts than this are written in several.
	largestBatch = 8192
	readAtOnce   = 128 // counts between two chances for requests to run
)

// Former is a quota as older versions saved it: the gateway's own part, in records of store.Record.
type Former struct {
	Identity string
	// Import takes in a record. gateway names the gateway that wrote the file. It returns false if there is no room.
	Import func(gateway uint64, k limiter.Key, window, used int64) bool
}

// ledger is what a Keeper knows about a node's counts. It outlives a writer. mu is never held during I/O.
type ledger struct {
	node *escrow.Node

	mu            sync.Mutex
	retention     map[uint64]time.Duration // by table: how long a period's counts stay on disk after its end
	origin        fileOrigin
	originUnsaved bool
}

// fileOrigin says where the file's counts come from.
type fileOrigin struct {
	Gateway      uint64   `json:"gateway"`       // that wrote its store.Records
	ClusterNames []string `json:"cluster_names"` // under which its keys were hashed, the latest last
}

// countID is what makes a saved count replace another.
type countID struct {
	table uint64
	key   escrow.Key
	until escrow.Time
}

// countWriter is the part of a writer that keeps the node's counts. Only the writer's goroutine uses it.
type countWriter struct {
	pending     []escrow.Saved // oldest first
	notes       map[string][]byte
	batch       int // counts in the last save
	wroteOrigin bool
	expiredAt   mono.Time
}

// Keep has k save the counts of a node. Call it once, before Open.
func (k *Keeper) Keep(node *escrow.Node) { k.ledger.node = node }

// SetGateway names the gateway that wrote the file's records of older versions, unless the file knows. Call it before Restore.
func (k *Keeper) SetGateway(id uint64) {
	k.ledger.mu.Lock()
	defer k.ledger.mu.Unlock()
	k.ledger.origin.Gateway = cmp.Or(k.ledger.origin.Gateway, id)
}

// Retain says for how long after their period a table's counts stay on disk, in case the clock is ahead.
func (k *Keeper) Retain(table uint64, d time.Duration) {
	k.ledger.mu.Lock()
	defer k.ledger.mu.Unlock()
	if k.ledger.retention == nil {
		k.ledger.retention = map[uint64]time.Duration{}
	}
	k.ledger.retention[table] = d
}

// UseClusterName notes the name under which keys are hashed from now on, and returns the other names that were used before.
func (k *Keeper) UseClusterName(name string) (others []string) {
	l := &k.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	others = slices.DeleteFunc(slices.Clone(l.origin.ClusterNames), func(n string) bool { return n == name })
	others = others[max(0, len(others)-maxClusterNames):]
	if names := append(slices.Clone(others), name); !slices.Equal(names, l.origin.ClusterNames) {
		l.origin.ClusterNames = names
		l.originUnsaved = true
	}
	return others
}

// Restore reads the node's counts and the formers' records, each once, and sets the budget to memory bytes for them. It fails if the
// disk does, or if ctx ends first. Call undo if their configuration is not installed after all; what was read stays.
func (k *Keeper) Restore(ctx context.Context, formers []Former, memory int64) (undo func(), err error) {
	w := k.working()
	if w == nil {
		return func() {}, nil
	}
	formers = slices.DeleteFunc(slices.Clone(formers), func(f Former) bool {
		_, known := w.imported.Load(f.Identity)
		return known
	})
	if len(formers) == 0 && w.restored.Load() {
		return func() {}, nil
	}
	before := k.budget.Most()
	k.budget.Set(memory)
	undo = func() { k.budget.Set(before) }
	l := &loading{done: make(chan error, 1), read: func() error { return w.restore(formers) }}
	if err := w.submit(ctx, l); err != nil {
		undo()
		return func() {}, fmt.Errorf("reading saved usage counters: %w", err)
	}
	return undo, nil
}

func (w *writer) now() escrow.Time { return escrow.Time(w.epoch + int64(mono.Now())) }

func (w *writer) restore(formers []Former) error {
	lost := 0
	defer func() {
		if lost > 0 {
			w.log.Error("some usage counters could not be restored: raise node.limiter_memory and restart", "without_room", lost)
		}
	}()
	skipped := w.store.Skipped()
	if !w.restored.Load() {
		if err := w.restoreCounts(&lost); err != nil {
			return err
		}
	}
	w.restored.Store(true)

	w.ledger.mu.Lock()
	gateway := w.ledger.origin.Gateway
	w.ledger.mu.Unlock()
	for _, f := range formers {
		err := w.store.Load(f.Identity, func(r store.Record) {
			if !f.Import(gateway, keyOf(r.Key), r.Window, r.Used) {
				lost++
			}
		})
		if err != nil {
			return err
		}
		w.imported.Store(f.Identity, true)
	}
	if skipped = w.store.Skipped() - skipped; skipped > 0 {
		w.log.Error("some usage counters could not be restored", "damaged", skipped)
	}
	return nil
}

func (w *writer) restoreCounts(lost *int) error {
	node, now := w.ledger.node, w.now()
	node.SetSaving(true)
	err := cmp.Or(
		w.store.LoadNote(originNote, w.ledger.restoreOrigin),
		w.store.LoadNote(rosterNote, func(state []byte) error { return node.RestoreState(state, now) }),
	)
	if err != nil {
		return err
	}
	err = w.store.LoadCounts(int64(now.Add(-escrow.Grace)), func(c *store.Count) error {
		saved := escrow.Saved{Table: c.Table, Key: escrow.Key(keyOf(c.Key)), Until: escrow.Time(c.Until), Lines: c.Lines}
		ok, err := node.Restore(&saved, now)
		if !ok {
			*lost++
		}
		return err
	})
	if err == nil {
		w.kept = countWriter{notes: map[string][]byte{}}
	}
	return err
}

func (l *ledger) restoreOrigin(note []byte) error {
	var stored fileOrigin
	if err := json.Unmarshal(note, &stored); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.origin.Gateway = stored.Gateway
	l.origin.ClusterNames = slices.Compact(append(stored.ClusterNames, l.origin.ClusterNames...))
	return nil
}

func keyOf(b [16]byte) limiter.Key {
	return limiter.Key{Hi: binary.BigEndian.Uint64(b[:8]), Lo: binary.BigEndian.Uint64(b[8:])}
}

func bytesOf(k limiter.Key) (b [16]byte) {
	binary.BigEndian.PutUint64(b[:8], k.Hi)
	binary.BigEndian.PutUint64(b[8:], k.Lo)
	return b
}

// saveCounts writes what has changed in the node. After a failure it stays pending for the next call.
func (w *writer) saveCounts() error {
	c := &w.kept
	if !w.restored.Load() {
		return nil
	}
	mayFold := c.batch > foldedBatch
	c.batch = len(c.pending)

	var err error
	var slicer timeslice.Slicer
	rest, roster := w.ledger.node.UnsavedInBatches(readAtOnce, func(changes []escrow.Saved) {
		w.addPending(changes)
		slicer.Yield()
		if err == nil && len(c.pending) >= largestBatch {
			err = w.writePending()
		}
	})
	w.addPending(rest)
	if roster != nil {
		c.notes[rosterNote] = roster
	}
	if isClean := len(c.pending) == 0 && len(c.notes) == 0 && !mayFold; isClean || err != nil {
		return err
	}
	return w.writePending()
}

func (w *writer) addPending(changes []escrow.Saved) {
	c := &w.kept
	c.batch += len(changes)
	c.pending = append(c.pending, changes...)
}

// withoutReplaced drops the counts that a later one replaces. That bounds the memory while the disk fails.
func withoutReplaced(counts []escrow.Saved) []escrow.Saved {
	latest := make(map[countID]escrow.Saved, len(counts))
	for _, s := range counts {
		latest[countID{table: s.Table, key: s.Key, until: s.Until}] = s
	}
	return slices.Collect(maps.Values(latest))
}

// writePending writes the pending counts and notes in one transaction.
func (w *writer) writePending() error {
	c, l := &w.kept, w.ledger
	l.mu.Lock()
	if l.originUnsaved || !c.wroteOrigin {
		c.notes[originNote], _ = json.Marshal(l.origin) // numbers and strings cannot fail
		l.originUnsaved = false
	}
	batch := make([]store.Count, 0, len(c.pending))
	for _, s := range c.pending {
		keep := s.Until.Add(escrow.Grace + l.retention[s.Table])
		batch = append(batch, store.Count{
			KeepUntil: int64(keep), Table: s.Table, Key: bytesOf(limiter.Key(s.Key)), Until: int64(s.Until), Lines: s.Lines,
		})
	}
	l.mu.Unlock()
	if err := w.disk(func() error { return w.store.SaveCounts(batch, c.notes) }); err != nil {
		c.pending = withoutReplaced(c.pending)
		return err
	}
	c.pending = nil
	c.wroteOrigin = true
	clear(c.notes)
	return nil
}

// expireCounts deletes the counts that have expired since the start. Earlier ones go with the hourly cleanup, which checks the clock.
func (w *writer) expireCounts(now mono.Time) {
	c := &w.kept
	if !w.restored.Load() || !w.active.Load() || now.Sub(c.expiredAt) < expireCountsEvery {
		return
	}
	c.expiredAt = now
	if err := w.disk(func() error { return w.store.ExpireCounts(w.epoch, w.epoch+int64(now)) }); err != nil {
		w.log.Warn("cannot delete old quota periods from disk", "error", err)
	}
}

// expireEarlier deletes what had expired before the start, and the old records of formers.
func (w *writer) expireEarlier(now time.Time) (err error) {
	w.imported.Range(func(identity, _ any) bool {
		_, err = w.store.Expire(identity.(string), now.Add(-keepFormerFor).Unix())
		return err == nil
	})
	if err != nil || !w.restored.Load() {
		return err
	}
	return w.store.ExpireCounts(0, w.epoch)
}

// Trouble says why counts are not being saved, or returns "".
func (k *Keeper) Trouble(now mono.Time) string {
	w := k.working()
	switch {
	case w == nil || !w.active.Load():
		return ""
	case w.busyFor(now) > hungAfter:
		return "the disk is not responding"
	}
	return w.trouble.Load().(string)
}
