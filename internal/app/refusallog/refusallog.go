// Package refusallog saves a gateway's refusals, and answers questions about those of the whole fleet.
package refusallog

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/gateway/policy/refusals"
	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/internal/files/store"
	"weir/internal/fleet"
)

const (
	saveEvery   = 15 * time.Second // divides a minute, because Collect must run at the start of each
	expireEvery = time.Hour
)

// Sources are what the component needs of the others.
type Sources struct {
	Gateway *gateway.Gateway
	Fleet   *fleet.Fleet
	Secret  [16]byte
}

// Log is the component.
type Log struct {
	component.Base
	process component.Process
	from    Sources
	store   *refusals.Store

	hasSecret atomic.Bool           // whether the data directory has the key of the hashes
	failure   atomic.Pointer[error] // of the last save
}

// New returns the component, and makes the gateway's policies record their refusals.
func New(p component.Process, from Sources) *Log {
	dir := p.Conf.Node.DataDir
	if dir != "" {
		dir = filepath.Join(dir, "refusals")
	}
	l := &Log{process: p, from: from, store: refusals.NewStore(dir, time.Now())}
	from.Gateway.Policies.Refusals = l.store
	rpc.Serve(from.Fleet, findMethod, l.findHere)
	return l
}

// Run collects and saves the refusals. A slow disk doesn't hold up collecting.
func (l *Log) Run(ctx context.Context) {
	var saving sync.WaitGroup
	defer saving.Wait()
	isDue := make(chan struct{}, 1)
	saving.Go(func() { l.keepSaving(ctx, isDue) })
	due := time.Now().Add(backoff.UntilBeat(saveEvery))
	for backoff.SleepOrWake(ctx, time.Until(due), l.store.Crowded()) {
		l.collect()
		if time.Now().Before(due) {
			continue
		}
		due = time.Now().Add(backoff.UntilBeat(saveEvery))
		select {
		case isDue <- struct{}{}:
		default:
		}
	}
}

func (l *Log) collect() {
	self := l.process.Conf.Node.Name
	var peers []string
	if active := l.from.Gateway.Snapshot(); active != nil && len(active.Conf.Policies) > 0 {
		peers = slices.DeleteFunc(l.from.Fleet.Running(), func(name string) bool { return name == self })
	}
	l.store.Collect(time.Now(), self, peers)
}

func (l *Log) keepSaving(ctx context.Context, isDue <-chan struct{}) {
	var expiredAt time.Time
	for {
		if time.Since(expiredAt) >= expireEvery {
			expiredAt = time.Now()
			if err := l.store.Expire(expiredAt); err != nil {
				l.process.Log.Warn("cannot delete old refusals", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-isDue:
			l.save()
		}
	}
}

func (l *Log) save() {
	if dir := l.process.Conf.Node.DataDir; dir != "" && !l.hasSecret.Load() && l.store.HasChanges() {
		// Without it, a secret could not be found by its value after a restart. If this fails, so does Save.
		_, err := store.Secret(dir, l.from.Secret)
		l.hasSecret.Store(err == nil)
	}
	if err := l.store.Save(); err == nil {
		l.failure.Store(nil)
	} else if l.failure.Swap(&err) == nil {
		l.process.Log.Warn("cannot save refusals, so weir refusals will lose them on restart", "error", err)
	}
}

// Shutdown saves the last refusals.
func (l *Log) Shutdown() []component.Step {
	return []component.Step{{In: component.Save, Do: func(d component.Deadline) error {
		l.collect()
		component.Within(d.Left(component.DiskGrace, 2*time.Second), l.save)
		return nil
	}}}
}
