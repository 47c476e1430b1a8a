// Package slowbuckets keeps the token and leaky buckets that take an hour or more to refill across restarts.
package slowbuckets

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
	"weir/internal/backoff"
	"weir/internal/mono"
	"weir/internal/statefile"
	"weir/limiter"
	"weir/store"
)

const (
	saveEvery    = time.Second
	pauseFactor  = 20 // a pause is this many times the last save, so that many keys are saved less often
	maxPause     = 30 * time.Second
	diskTimeout  = 5 * time.Second
	tellTime     = 200 * time.Millisecond // for gateways that stop together to hear each other's debts
	lossShownFor = time.Hour
)

var errHung = errors.New("the disk is not responding")

// EachBucket is policy.Registry.EachBucket.
type EachBucket func(visit func(l *limiter.Limiter, ids []uint64))

// Keeper is the component.
type Keeper struct {
	component.Base
	process component.Process
	each    EachBucket
	secret  [16]byte // the keys of local buckets are hashed under it
	dir     string

	lost, unsaved atomic.Pointer[error]

	mu      sync.Mutex // held during a save
	started bool
	pending snapshot // read from the file, for policies that are not active yet
	saved   debts
}

// New returns the component. It touches no disk.
func New(p component.Process, each EachBucket, secret [16]byte) *Keeper {
	return &Keeper{process: p, each: each, secret: secret, dir: p.Conf.Node.DataDir}
}

// Start restores the buckets. The gateway must have tried to join its cluster.
func (k *Keeper) Start(context.Context) error {
	if k.dir == "" {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.started = true
	var file snapshot
	var damage error
	read := func(content []byte) error {
		damage = file.decode(content)
		return damage
	}
	path := filepath.Join(k.dir, fileName)
	err := within(diskTimeout, func() error { return statefile.Load(path, read) })
	switch {
	case err == nil:
		k.pending = file
		k.saved = maps.Clone(file.Debts)
		k.restoreLocked()
	case !errors.Is(err, errHung) && damage != nil:
		k.noteLoss(fmt.Errorf("%s: %w", path, statefile.SetAside(path, ".damaged", err)))
	default: // the gateway may have no use for the directory, and a failed save will show in the status
		k.process.Log.Warn("saved rate limit buckets cannot be read", "file", path, "error", err)
	}
	return nil
}

func (k *Keeper) noteLoss(err error) {
	k.process.Log.Error("slow-refilling rate limit buckets were reset by the restart", "error", err)
	k.lost.Store(&err)
}

// restoreLocked gives the active policies their pending debts, and drops those that are paid.
func (k *Keeper) restoreLocked() {
	if len(k.pending.Debts) == 0 {
		return
	}
	now := mono.Now()
	wall := now.Wall()
	if wall.Before(k.pending.At) { // the clock was set back
		wall = k.pending.At
	}
	withoutRoom := 0
	k.each(func(l *limiter.Limiter, ids []uint64) {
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
		k.noteLoss(fmt.Errorf("%d keys do not fit in node.limiter_memory", withoutRoom))
	}
}

// save writes the file if a debt has changed.
func (k *Keeper) save() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.started {
		return nil
	}
	k.restoreLocked()
	file := snapshot{At: mono.Now().Wall(), Debts: debts{}}
	maps.Copy(file.Debts, k.pending.Debts)
	k.each(func(l *limiter.Limiter, ids []uint64) {
		if list := l.Debts(mono.Now()); len(list) > 0 {
			file.Debts[ids[0]] = list
		}
	})
	if maps.EqualFunc(file.Debts, k.saved, slices.Equal) {
		return nil
	}
	secret, err := store.Secret(k.dir, k.secret)
	if err != nil {
		return err
	}
	if secret != k.secret {
		return fmt.Errorf("%s contains another gateway's secret: give each gateway its own node.data_dir", k.dir)
	}
	if err := statefile.Replace(filepath.Join(k.dir, fileName), file.encode()); err != nil {
		return err
	}
	k.saved = file.Debts
	return nil
}

// Run saves the buckets regularly.
func (k *Keeper) Run(ctx context.Context) {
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

func (k *Keeper) noteSave(err error) {
	if err == nil {
		k.unsaved.Store(nil)
	} else if k.unsaved.Swap(&err) == nil {
		k.process.Log.Warn("slow-refilling rate limit buckets cannot be saved, so a restart may reset them", "error", err)
	}
}

// Warnings says if buckets were refilled, or would be.
func (k *Keeper) Warnings() (all []string) {
	if err := k.lost.Load(); err != nil && mono.Now().Sub(0) < lossShownFor {
		all = append(all, fmt.Sprintf("slow-refilling rate limit buckets were reset by the restart: %v", *err))
	}
	if err := k.unsaved.Load(); err != nil {
		all = append(all, fmt.Sprintf("slow-refilling rate limit buckets cannot be saved in node.data_dir, so a restart may reset them: %v", *err))
	}
	return all
}

// Shutdown tells the fleet what only this gateway knows, and saves the buckets for the last time.
func (k *Keeper) Shutdown() []component.Step {
	return []component.Step{
		{In: component.HandOver, Do: k.handOver},
		{In: component.Save, Through: component.Leave, Do: func(d component.Deadline) error {
			k.noteSave(within(d.Left(component.DiskGrace, diskTimeout), k.save))
			return nil
		}},
	}
}

func (k *Keeper) handOver(d component.Deadline) error {
	found := false
	k.each(func(l *limiter.Limiter, _ []uint64) { found = l.ShareDebts(mono.Now()) || found })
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
