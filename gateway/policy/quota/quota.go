// Package quota keeps what quotas have counted across reloads and restarts.
//
// A gateway has a [Keeper] save its escrow.Node, with [Keeper.Keep] and [Keeper.Restore].
//
// One goroutine does all disk I/O, so a slow or hung disk never delays a request. It writes about ten times a second, which bounds
// what a crash forgets. Counts that can't be written stay in memory and are retried. See ADR 011.
package quota

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

// hungAfter is how long one disk operation may take before reloads stop waiting for the disk.
const hungAfter = 5 * time.Second

// Keeper connects a node's counts with a [Store]. Without an open store it keeps nothing. It is safe for concurrent use.
type Keeper struct {
	log    *slog.Logger
	budget *limiter.Budget
	epoch  int64
	ledger ledger
	writer atomic.Pointer[writer] // the latest, which may have ended
	hung   bool                   // Watch has logged that the disk hangs
}

// New returns a keeper for limiters that use budget and epoch (see [limiter.Options]).
func New(log *slog.Logger, budget *limiter.Budget, epoch int64) *Keeper {
	return &Keeper{log: log, budget: budget, epoch: epoch}
}

// Open opens a store, which is written from the next Activate on. It fails if open does, or if ctx ends first. A store that opens
// too late is closed again.
func (k *Keeper) Open(ctx context.Context, open func() (Store, error)) error {
	w := &writer{log: k.log, epoch: k.epoch, ledger: &k.ledger, loads: make(chan *loading), done: make(chan struct{})}
	w.trouble.Store("")
	w.life, w.stop = context.WithCancel(context.Background())
	w.saved.Store(int64(mono.Now()))
	w.busy.Store(int64(mono.Now()))
	if old := k.writer.Load(); old != nil && !old.ended() || !k.writer.CompareAndSwap(old, w) {
		return fmt.Errorf("%w: an earlier attempt is still blocked", k.writer.Load().hangs())
	}
	opened := make(chan error, 1)
	go w.run(open, opened)
	err := errors.New("the disk is not responding")
	select {
	case err = <-opened:
	case <-ctx.Done():
	}
	if err != nil {
		w.stop()
	}
	return err
}

// Close writes what is left and closes the store. It waits until that is done or ctx ends. The error says what a restart forgets.
func (k *Keeper) Close(ctx context.Context) error {
	w := k.writer.Load()
	if w == nil {
		return nil
	}
	w.stop()
	select {
	case <-w.done:
	case <-ctx.Done():
	}
	if w.ended() {
		return w.lost
	}
	if !w.active.Load() {
		return nil
	}
	return fmt.Errorf("quotas: %w: changes to usage counters since %s are lost", w.hangs(), w.savedUntil())
}

// working returns the writer, or nil if there is none, or it has failed or is stopping.
func (k *Keeper) working() *writer {
	if w := k.writer.Load(); w != nil && w.life.Err() == nil {
		return w
	}
	return nil
}

// submit hands l to the writer's goroutine and waits for the result.
func (w *writer) submit(ctx context.Context, l *loading) error {
	if w.busyFor(mono.Now()) > hungAfter {
		return w.hangs()
	}
	select {
	case w.loads <- l:
	case <-w.done:
		return errors.New("the store is closed")
	case <-ctx.Done():
		return w.hangs()
	}
	select {
	case err := <-l.done:
		return err
	case <-ctx.Done():
		return w.hangs()
	}
}

// Activate starts writing to the open store, if there is one. Call it when a configuration becomes active.
func (k *Keeper) Activate() {
	if w := k.working(); w != nil {
		w.active.Store(true)
	}
}

// Watch logs when the disk hangs and when it recovers, which the blocked writer can't. Call it regularly, from one goroutine.
func (k *Keeper) Watch(now mono.Time) {
	w := k.writer.Load()
	if w == nil || !w.active.Load() {
		return
	}
	hung := w.busyFor(now) > hungAfter
	switch {
	case hung && !k.hung:
		k.log.Error("cannot save quotas because the disk is not responding; further changes to usage counters will be lost on restart", "since", w.savedUntil())
	case !hung && k.hung:
		k.log.Info("the disk that stores quotas is responding again")
	}
	k.hung = hung
}
