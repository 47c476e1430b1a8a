package app

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/admin"
	"weir/config"
	"weir/control"
	"weir/gateway"
	"weir/overlay"
)

const (
	followPause = 100 * time.Millisecond // between two installs, so that a burst of changes costs few
	retryEvery  = 30 * time.Second       // for misfits, which may wait for a disk
	resealRetry = 2 * time.Second
)

// active is the configuration in force.
type active struct {
	*overlay.Layer
	hash, fleetHash func() string // slow, so they are computed on demand
	since           time.Time
}

// prepared is a compiled configuration whose quotas are loaded. It must be installed or discarded.
type prepared struct {
	*gateway.Snapshot
	unload func()
}

func (p prepared) discard() {
	p.Discard()
	p.unload()
}

// prepare may wait for the disk. The caller holds loading, but not mu.
func (a *app) prepare(conf *config.Config) (p prepared, err error) {
	if a.stopped.Load() {
		return p, errStopping
	}
	if p.Snapshot, err = a.gw.Compile(conf); err != nil {
		return p, err
	}
	ctx, cancel := a.patience()
	defer cancel()
	if p.unload, err = a.quotas.prepare(ctx, a.gw, conf, p.Snapshot); err != nil {
		p.Discard()
	}
	return p, err
}

// trial returns a test of configurations for a caller that holds loading. After a failure of the disk, which last may already be, it
// refuses new quotas without waiting again.
func (a *app) trial(last error) overlay.Trial {
	return func(conf *config.Config) error {
		if errors.Is(last, admin.ErrUnavailable) && addsQuota(a.conf.Load(), conf) {
			return last
		}
		p, err := a.prepare(conf)
		if err == nil {
			p.discard()
		} else if errors.Is(err, admin.ErrUnavailable) {
			last = err
		}
		return err
	}
}

// addsQuota reports whether conf has a stored quota that old, which may be nil, lacks.
func addsQuota(old, conf *config.Config) bool {
	had := map[string]bool{}
	if old != nil {
		for _, p := range old.Policies {
			had[p.Name] = isQuota(p)
		}
	}
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool { return p.FromAPI() && isQuota(p) && !had[p.Name] })
}

// prepareFile lays the store over a new file. Entries that are not in force yet cannot make it fail.
func (a *app) prepareFile(base *config.Config) (l *overlay.Layer, p prepared, err error) {
	was := a.layer.Load()
	attempt := func(try overlay.Trial) {
		if was == nil {
			l = overlay.New(base, a.store.State(), a.quotas.secret[:], try)
		} else if l, err = was.Rebase(base, try); err != nil {
			return
		}
		p, err = a.prepare(l.Conf)
	}
	if attempt(nil); err != nil && l != nil && l.Conf != base && (was == nil || was.Misfits() != nil) {
		if try := a.trial(err); try(base) == nil {
			attempt(try)
		}
	}
	return l, p, err
}

// publish records that l is installed, and logs its new misfits and the new warnings of stored policies.
func (a *app) publish(l *overlay.Layer) {
	logged := map[overlay.Misfit]bool{}
	warned := map[config.Fault]bool{}
	for _, w := range a.conf.Swap(l.Conf).StoredWarnings() {
		warned[w] = true
	}
	for _, w := range l.Conf.StoredWarnings() {
		if !warned[w] {
			a.logWarning(w)
		}
	}
	next := &active{l, sync.OnceValue(l.Conf.Hash), sync.OnceValue(func() string { return fleetHash(l.Conf) }), time.Now()}
	if was := a.layer.Swap(next); was != nil {
		a.emitCommits(was.Layer, l)
		a.forecasts.Outdate()
		for _, m := range was.Misfits() {
			logged[overlay.Misfit{Key: m.Key, Revision: m.Revision}] = true
		}
	}
	for _, m := range l.Misfits() {
		if !logged[overlay.Misfit{Key: m.Key, Revision: m.Revision}] {
			a.log.Warn("a stored change does not fit this gateway", "key", m.Key, "revision", m.Revision, "reason", m.Reason, "earlier_version_in_force", m.InForce)
		}
	}
}

// applied returns the revision in force here, and the entries that are not.
func (a *app) applied() (uint64, []overlay.Misfit) {
	l := a.layer.Load()
	if l == nil {
		return 0, nil
	}
	return l.State.Revision, l.Misfits()
}

// applyStore puts the store's current state in force.
func (a *app) applyStore() {
	a.advance(func(l *overlay.Layer, try overlay.Trial) *overlay.Layer { return l.Follow(a.store.State(), try) })
}

// advance installs the layer that step makes of the current one. Trials are slow, so it uses them only after a failure.
func (a *app) advance(step func(*overlay.Layer, overlay.Trial) *overlay.Layer) {
	a.loading.Lock()
	defer a.loading.Unlock()
	was := a.layer.Load().Layer
	err := a.install(step(was, nil))
	if err != nil && !a.stopped.Load() {
		err = a.install(step(was, a.trial(err)))
	}
	if err != nil && !a.stopped.Load() {
		a.log.Error("stored changes are not in force yet", "error", err)
	}
}

// install activates a layer over the file in force, so sockets, logs and the fleet stay as they are.
func (a *app) install(l *overlay.Layer) error {
	if l.Conf != a.conf.Load() {
		p, err := a.prepare(l.Conf)
		if err != nil {
			return err
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.stopped.Load() {
			p.discard()
			return errStopping
		}
		a.gw.Install(p.Snapshot)
	}
	a.publish(l)
	return nil
}

// followStore applies the changes of other gateways until ctx ends.
func (a *app) followStore(ctx context.Context) {
	a.tasks.Go(func() { a.resealWhenDue(ctx) })
	for quiet := retryEvery; ; {
		select {
		case <-ctx.Done():
			return
		case <-a.layer.Load().State.Replaced():
			a.applyStore()
			time.Sleep(followPause)
			quiet = followPause
		case <-time.After(quiet):
			if quiet = retryEvery; a.layer.Load().Misfits() != nil {
				a.advance((*overlay.Layer).Retry)
			}
		}
	}
}

// resealWhenDue moves sealed values to the current key after a start, a reload or a restore of the store. Doing so after every
// change would make gateways undo each other's work halfway through a rotation.
func (a *app) resealWhenDue(ctx context.Context) {
	var file *config.Config
	var log string
	for {
		if l := a.layer.Load(); (l.Base != file || l.State.Log != log) && a.reseal(ctx, l.Layer) == nil {
			file, log = l.Base, l.State.Log
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(resealRetry):
		}
	}
}

func (a *app) reseal(ctx context.Context, l *overlay.Layer) error {
	for len(l.Reseal(a.store.State())) > 0 {
		commit := a.commitOf(&admin.Write{Who: l.Base.Node.Name}, overlay.ResealAction, "secrets are encrypted with the current key")
		if _, err := a.store.Change(ctx, commit, func(state *control.State) (map[string]string, error) {
			values := l.Reseal(state)
			return values, a.keepSecret(l, values)
		}); err != nil {
			return err
		}
	}
	return nil
}
