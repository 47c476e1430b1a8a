package counts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/app/internal/component"
	"weir/gateway/policy"
	"weir/internal/backoff"
	"weir/internal/mono"
	"weir/internal/penalty"
	"weir/internal/statefile"
	"weir/limiter"
	"weir/store"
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
	pending        savedBuckets // read from the file, for policies that are not active yet
	saved          debts
	savedPenalties uint64 // This is penalty.Stats.Changes as of the file.
}

// load restores the buckets. The gateway must have tried to join its cluster.
func (k *bucketKeeper) load() {
	if k.dir == "" {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.started = true
	var file savedBuckets
	var damage error
	read := func(content []byte) error {
		damage = file.decode(content)
		return damage
	}
	path := filepath.Join(k.dir, bucketsFile)
	err := within(diskTimeout, func() error { return statefile.Load(path, read) })
	switch {
	case err == nil:
		k.policies.Penalties.Restore(file.Penalties, penalty.TimeOf(mono.Now().Wall()))
		file.Penalties = nil
		k.pending = file
		k.saved = maps.Clone(file.Debts)
		k.restoreLocked()
	case !errors.Is(err, errHung) && damage != nil:
		k.report(fmt.Sprintf("%s: %s: %v", bucketsReset, path, statefile.SetAside(path, ".damaged", err)))
	default: // the gateway may have no use for the directory, and a failed save will show in the status
		k.process.Log.Warn("saved rate limit buckets cannot be read", "file", path, "error", err)
	}
}

// restoreLocked gives the active policies their pending debts, and drops those that are paid.
func (k *bucketKeeper) restoreLocked() {
	if len(k.pending.Debts) == 0 {
		return
	}
	now := mono.Now()
	wall := now.Wall()
	if wall.Before(k.pending.At) { // the clock was set back
		wall = k.pending.At
	}
	withoutRoom := 0
	k.policies.EachBucket(func(l *limiter.Limiter, ids []uint64) {
		// If the fleet kept running, the file would undo the resets and refunds that came after it.
		isOutdated := l.KeptByPeersSince(now.Add(k.pending.At.Sub(wall)))
		for _, id := range ids {
			for _, d := range k.pending.Debts[id] {
				if !isOutdated && !l.RestoreDebt(d, wall, now) {
					withoutRoom++
				}
			}
			delete(k.pending.Debts, id)
		}
	})
	maps.DeleteFunc(k.pending.Debts, func(_ uint64, list []limiter.Debt) bool {
		return !slices.ContainsFunc(list, func(d limiter.Debt) bool { return d.FullAt > wall.UnixMilli() })
	})
	if withoutRoom > 0 {
		k.report(fmt.Sprintf("%s: %d keys do not fit in node.limiter_memory", bucketsReset, withoutRoom))
	}
}

// save writes the file if a debt or a penalty has changed.
func (k *bucketKeeper) save() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.started {
		return nil
	}
	k.restoreLocked()
	file := savedBuckets{At: mono.Now().Wall(), Debts: debts{}}
	maps.Copy(file.Debts, k.pending.Debts)
	k.policies.EachBucket(func(l *limiter.Limiter, ids []uint64) {
		if list := l.Debts(mono.Now()); len(list) > 0 {
			file.Debts[ids[0]] = list
		}
	})
	penalties := k.policies.Penalties.Stats().Changes
	if penalties == k.savedPenalties && maps.EqualFunc(file.Debts, k.saved, slices.Equal) {
		return nil
	}
	file.Penalties = k.policies.Penalties.Select(func(*penalty.Record) bool { return true })
	secret, err := store.Secret(k.dir, k.secret)
	if err != nil {
		return err
	}
	if secret != k.secret {
		return fmt.Errorf("%s contains another gateway's secret: give each gateway its own node.data_dir", k.dir)
	}
	if err := statefile.Replace(filepath.Join(k.dir, bucketsFile), file.encode()); err != nil {
		return err
	}
	k.saved = file.Debts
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
		pause = min(max(saveEvery, pauseFactor*time.Since(began)), maxPause)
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
