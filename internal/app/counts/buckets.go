package counts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy"
	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/base/timeslice"
	"weir/internal/files/statefile"
	"weir/internal/files/store"
	"weir/limiter"
	"weir/limiter/penalty"
)

const (
	pauseFactor = 20 // a pause is this many times the last save, so that many keys are saved less often
	maxPause    = 30 * time.Second
	tellTime    = 200 * time.Millisecond // for gateways that stop together to hear each other's debts
)

const bucketsReset = "slow-refilling rate limit buckets were reset by the restart"

var errHung = errors.New("the disk is not responding")

// bucketKeeper keeps the token and leaky buckets that take an hour or more to refill, and the penalties.
type bucketKeeper struct {
	process  component.Process
	policies *policy.Registry
	dir      string
	secret   [16]byte          // the keys of local buckets are hashed under it
	report   func(loss string) // It receives the buckets that a restart has refilled.
	unsaved  atomic.Pointer[string]

	mu             sync.Mutex // held during a save
	started        bool
	pending        []savedBuckets // read from the file, for policies that are not active yet
	saved          uint64         // digest of the file's debts
	savedPenalties uint64         // This is penalty.Stats.Changes as of the file.
}

// load restores the buckets. The gateway must have tried to join its cluster.
func (k *bucketKeeper) load() {
	if k.dir == "" {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.started = true
	var content []byte
	found := false
	read := func(b []byte) error {
		content, found = b, true
		return nil
	}
	path := filepath.Join(k.dir, bucketsFile)
	if err := within(diskTimeout, func() error { return statefile.Load(path, read) }); err != nil {
		// The gateway may have no use for the directory, and a failed save will show in the status.
		k.process.Log.Warn("saved rate limit buckets cannot be read", "file", path, "error", err)
		return
	}
	if !found {
		return
	}
	values, err := readBuckets(content)
	if err != nil {
		k.report(fmt.Sprintf("%s: %s: %v", bucketsReset, path, statefile.SetAside(path, ".damaged", err)))
		return
	}
	k.policies.Penalties.Restore(values[0].Penalties, penalty.TimeOf(mono.Now().Wall()))
	values[0].Penalties = nil
	k.pending = values
	k.saved = digest(k.debtsLocked)
	k.restoreLocked()
}

// restoreLocked gives the active policies their pending debts, and drops those that are paid.
func (k *bucketKeeper) restoreLocked() {
	withoutRoom := 0
	for _, value := range k.pending {
		withoutRoom += k.restoreValue(value)
	}
	k.pending = slices.DeleteFunc(k.pending, func(value savedBuckets) bool { return len(value.Debts) == 0 })
	if withoutRoom > 0 {
		k.report(fmt.Sprintf("%s: %s did not fit in node.limiter_memory", bucketsReset, printable.Count(withoutRoom, "key")))
	}
}

// restoreValue is restoreLocked for one value of the file.
func (k *bucketKeeper) restoreValue(value savedBuckets) (withoutRoom int) {
	now := mono.Now()
	wall := now.Wall()
	if wall.Before(value.At) { // the clock was set back
		wall = value.At
	}
	k.policies.EachBucket(func(l *limiter.Limiter, ids []uint64) {
		// If the fleet kept running, the file would undo the resets and refunds that came after it.
		isOutdated := l.KeptByPeersSince(now.Add(value.At.Sub(wall)))
		for _, id := range ids {
			for _, d := range value.Debts[id] {
				if !isOutdated && !l.RestoreDebt(d, wall, now) {
					withoutRoom++
				}
			}
			delete(value.Debts, id)
		}
	})
	maps.DeleteFunc(value.Debts, func(_ uint64, list []limiter.Debt) bool {
		return !slices.ContainsFunc(list, func(d limiter.Debt) bool { return d.FullAt > wall.UnixMilli() })
	})
	return withoutRoom
}

// debtsLocked yields the pending debts, and those of the active policies.
func (k *bucketKeeper) debtsLocked(yield func(uint64, []limiter.Debt) bool) {
	more := true
	for _, value := range k.pending {
		for id, list := range value.Debts {
			more = more && yield(id, list)
		}
	}
	k.policies.EachBucket(func(l *limiter.Limiter, ids []uint64) {
		var slicer timeslice.Slicer
		l.EachDebts(mono.Now(), func(list []limiter.Debt) {
			more = more && yield(ids[0], list)
			slicer.Yield()
		})
	})
}

// save writes the file if a debt or a penalty has changed.
func (k *bucketKeeper) save() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.started {
		return nil
	}
	k.restoreLocked()
	at := mono.Now().Wall()
	current := digest(k.debtsLocked)
	penalties := k.policies.Penalties.Stats().Changes
	if penalties == k.savedPenalties && current == k.saved {
		return nil
	}
	secret, err := store.Secret(k.dir, k.secret)
	if err != nil {
		return err
	}
	if secret != k.secret {
		return fmt.Errorf("%s contains another gateway's secret: give each gateway its own node.data_dir", k.dir)
	}
	write := func(w io.Writer) error {
		return writeBuckets(w, at, k.policies.Penalties.Select(func(*penalty.Record) bool { return true }), k.debtsLocked)
	}
	if err := statefile.ReplaceFrom(filepath.Join(k.dir, bucketsFile), write); err != nil {
		return err
	}
	k.saved = current
	k.savedPenalties = penalties
	return nil
}

// run saves the buckets regularly.
func (k *bucketKeeper) run(ctx context.Context) {
	for pause := saveEvery; k.dir != "" && backoff.Sleep(ctx, pause); {
		began := time.Now()
		done := make(chan error, 1)
		go func() { done <- k.save() }() // a disk that hangs must not hold up the shutdown
		select {
		case err := <-done:
			k.noteSave(err)
		case <-ctx.Done():
		}
		pause = min(max(saveEvery, pauseFactor*timeslice.WorkIn(time.Since(began))), maxPause)
	}
}

func (k *bucketKeeper) noteSave(err error) {
	const warning = "penalties and slow-refilling rate limit buckets cannot be saved in node.data_dir, so a restart may reset them"
	if err == nil {
		k.unsaved.Store(nil)
	} else if k.unsaved.Swap(new(warning+": "+err.Error())) == nil {
		k.process.Log.Warn(warning, "error", err)
	}
}

// close saves the buckets for the last time.
func (k *bucketKeeper) close(d component.Deadline) error {
	k.noteSave(within(d.Left(component.DiskGrace, diskTimeout), k.save))
	return nil
}

// handOver tells the fleet the debts that only this gateway knows.
func (k *bucketKeeper) handOver(d component.Deadline) error {
	found := false
	k.policies.EachBucket(func(l *limiter.Limiter, _ []uint64) { found = l.ShareDebts(mono.Now()) || found })
	if found {
		backoff.Sleep(k.process.Life, d.Left(0, tellTime))
	}
	return nil
}

// within returns the error of work, or errHung.
func within(timeout time.Duration, work func() error) error {
	var err error
	if !component.Within(timeout, func() { err = work() }) {
		return errHung
	}
	return err
}
