// Package controlstore opens the control store that the configuration names, gives a new gateway its first copy, and serves the
// admin API that inspects and repairs the store.
package controlstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/control/raftlog"
	"weir/internal/control/stored"
	"weir/internal/fleet"
	"weir/internal/telemetry"
)

const (
	fileTimeout = 15 * time.Second      // to read control.db at startup
	copyTimeout = 3 * time.Second       // for a gateway without a copy to get one before it serves
	seedEvery   = 2 * time.Second       // after that
	syncTimeout = copyTimeout / 2       // for one read of the store
	closeGrace  = 50 * time.Millisecond // even if shutdown_timeout is used up
)

// An Applier activates the store's state at this gateway.
type Applier interface {
	// Applied returns the active revision, and the entries that this gateway has rejected.
	Applied() (uint64, []overlay.Misfit)
	// DrainWarnings describes the stored drains that have no effect at this gateway.
	DrainWarnings() config.Faults
	ApplyStore()
	CommitOf(w *api.Write, action, detail string) control.Commit
	// Readmitted lists the callers that the changes let in again, or returns "".
	Readmitted([]control.Change) string
}

// Store is the component.
type Store struct {
	component.Base
	process component.Process
	fleet   *fleet.Fleet
	backend backend
	store   *control.Store
	applier Applier
	hung    error // why control.db was given up
	start   sync.Once
	overdue atomic.Bool // The Raft group has waited for a member for longer than a restart takes.
}

// Open reads control.db. If the disk hangs, the gateway runs without that file. Call SetApplier before anything else.
func Open(p component.Process, f *fleet.Fleet) (*Store, error) {
	s := &Store{process: p, fleet: f, backend: newBackend(p.Conf)}
	b := &s.backend
	if err := b.openExternal(p.Conf, p.Log); err != nil {
		return nil, err
	}
	o := control.Options{Path: b.path("control.db"), History: b.conf.History, Shared: b.external, Log: p.Log, GuardFile: true}
	o.Routine = func(key string) bool { return stored.Holds(key) || blocklist.Holds(key) }
	o.Keep = func(known, restored *control.State) map[string]string {
		return stored.Keep(known, restored, time.Now())
	}
	if b.conf.Backend() == "raft" {
		b.raft = raftlog.Open(raftlog.Options{
			Name:    b.node,
			Dir:     b.path("raft"),
			Members: b.conf.Members,
			Network: f,
			Log:     p.Log.With("part", "raft"),
		})
		o.Shared = b.raft
		o.QuietStart = true
	}
	if b.shared() && f != nil {
		o.Peers = s.positions
	}
	var opened *control.Store
	if component.Within(fileTimeout, func() { opened = control.Open(o) }) {
		s.store = opened
	} else {
		s.hung = fmt.Errorf("reading %s timed out after %v: check the disk, then restart the gateway", o.Path, fileTimeout)
		p.Log.Error("starting without control.db", "error", s.hung)
		inMemory := o
		inMemory.Path = ""
		s.store = control.Open(inMemory)
	}
	s.recognizeTables()
	s.answerPeers()
	return s, nil
}

// Control returns the store itself.
func (s *Store) Control() *control.Store { return s.store }

// Shared reports whether other gateways can write to the store.
func (s *Store) Shared() bool { return s.backend.shared() }

// SetApplier says who activates the store's state. An Applier needs the open store, so it can't be an argument of Open.
func (s *Store) SetApplier(a Applier) { s.applier = a }

// Observe implements component.Component.
func (s *Store) Observe(sources *telemetry.Sources) { sources.Control = s.stats }

// Routes implements component.Component.
func (s *Store) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.GetControl, s.view),
		api.BackupRoute(s.backup),
		api.Handle(api.RestoreStore, s.restore),
		api.Handle(api.AcceptStore, s.accept),
	}
}

// Start begins to follow the store. A gateway without a copy waits briefly for one, so that it does not serve without its limits.
func (s *Store) Start(ctx context.Context) error {
	s.start.Do(s.store.Start)
	if !s.backend.shared() || s.store.State().Revision > 0 {
		return nil
	}
	s.process.Tasks.Go(func() { s.seedWhileEmpty(s.process.Life) })
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	if s.backend.raft != nil { // the gateways are the store, so an election would bring nothing that they lack
		if err := s.seed(ctx); err != nil {
			s.process.Log.Debug("starting without a copy of the control store", "why", err)
		}
		return nil
	}
	for !s.getCopy(ctx) {
		if !backoff.Sleep(ctx, copyTimeout/10) {
			s.process.Log.Warn("starting without a copy of the control store: only the configuration file applies until the store responds")
			break
		}
	}
	return nil
}

// Run implements component.Component.
func (s *Store) Run(ctx context.Context) {
	if s.backend.raft != nil {
		s.watchMembers(ctx, s.backend.raft.Status)
	}
}

// getCopy tries the store, and then the other gateways.
func (s *Store) getCopy(ctx context.Context) (ok bool) {
	return s.sync(ctx) == nil || s.store.State().Revision > 0 || s.seed(ctx) == nil
}

// sync reads the store, but does not wait long for it.
func (s *Store) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { // a file on a hanging disk ignores ctx
		_, err := s.store.Sync(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: it did not respond within %v", control.ErrAway, syncTimeout)
	}
}

// seedWhileEmpty asks peers for their copy whenever the store fails, until this gateway has one.
func (s *Store) seedWhileEmpty(ctx context.Context) {
	for s.store.State().Revision == 0 && backoff.Sleep(ctx, seedEvery) {
		if status := s.store.Status(); status.Err != nil && status.Revision == 0 {
			_ = s.seed(ctx) // the store has logged its failure, and the next round tries again
		}
	}
}

// OutlastsRequests reports whether the store takes changes until a shutdown's Save phase has ended. Only PostgreSQL and etcd do.
func (s *Store) OutlastsRequests() bool { return s.backend.external != nil }

// Shutdown begins to close the store's files at once, which frees them for a successor process. It waits for that before the
// gateway leaves the cluster, because a Raft leader needs the fleet to hand over.
func (s *Store) Shutdown() []component.Step {
	if !s.OutlastsRequests() {
		return s.closeBetween(component.Drain, component.Save, s.store.Close)
	}
	return slices.Concat(
		s.closeBetween(component.Drain, component.Save, s.store.CloseCopy),
		s.closeBetween(component.Leave, component.Disconnect, s.store.Close),
	)
}

// closeBetween returns steps that begin to close something in one phase, and wait for that in a later one.
func (s *Store) closeBetween(first, last component.Phase, closeIt func() error) []component.Step {
	closed := make(chan error, 1)
	begin := func(component.Deadline) error {
		s.start.Do(func() {})
		go func() { closed <- closeIt() }() // abandoned if the disk or the store hangs
		return nil
	}
	await := func(d component.Deadline) error {
		err := errors.New("the disk or the store is not responding")
		select {
		case err = <-closed:
		case <-time.After(d.Left(closeGrace, time.Second)):
		}
		if err != nil {
			s.process.Log.Warn("the control store did not close cleanly; committed changes are safe", "error", err)
		}
		return nil
	}
	return []component.Step{
		{In: first, Do: begin},
		{In: last, Do: await},
	}
}
