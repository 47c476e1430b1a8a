package reloader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/counts"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/config/resolved"
	"weir/internal/control/overlay"
)

// How long a configuration waits for the disk that quotas are kept on, before it fails.
const (
	startTimeout  = time.Minute // nothing is in memory yet, and a large file is read twice
	reloadTimeout = 5 * time.Second
)

// compiled is a snapshot whose quotas are loaded. It must be installed or discarded.
type compiled struct {
	*gateway.Snapshot
	unload func()
}

func (c compiled) discard() {
	c.Discard()
	c.unload()
}

// compileLocked may wait for the disk. The start of a shutdown ends the wait.
func (r *Reloader) compileLocked(conf *config.Config) (c compiled, err error) {
	if r.stopping() {
		return c, errStopping
	}
	if c.Snapshot, err = r.options.Gateway.Compile(conf); err != nil {
		return c, err
	}
	timeout := reloadTimeout
	if r.Active() == nil {
		timeout = startTimeout
	}
	ctx, cancel := context.WithTimeout(r.process.Stopping, timeout)
	defer cancel()
	if c.unload, err = r.options.Quotas.Load(ctx, c.Snapshot); err != nil {
		c.Discard()
	}
	return c, err
}

// installing returns the change that makes a layer active with its snapshot.
func (r *Reloader) installing(l *overlay.Layer, c compiled) component.Change {
	commit := func() {
		r.options.Gateway.Install(c.Snapshot)
		r.publish(l)
	}
	return component.Change{Commit: commit, Undo: c.discard}
}

// Prepare lays the store over a new file, and compiles the result. Entries that are not active yet can't make it fail.
// It waits for the first look-ups of new endpoints. Only Options.PrepareAll may call it.
func (r *Reloader) Prepare(file *config.Config) (component.Change, error) {
	was := r.Active()
	l, c, err := r.layOverLocked(file, nil)
	hasUntriedEntries := l != nil && l.Conf != file && (was == nil || was.Misfits() != nil)
	if err != nil && hasUntriedEntries {
		if try := r.trialLocked(err); try(file) == nil {
			l, c, err = r.layOverLocked(file, try)
		}
	}
	if err != nil {
		return component.Change{}, err
	}
	change := r.installing(l, c)
	change.Warnings = r.options.Gateway.Pools.LookUp(r.process.Stopping, c.Pools)
	return change, nil
}

func (r *Reloader) layOverLocked(file *config.Config, try overlay.Trial) (l *overlay.Layer, c compiled, err error) {
	if was := r.Active(); was == nil {
		l = overlay.New(file, r.options.Store.State(), r.options.Secret[:], try)
	} else if l, err = was.Rebase(file, try); err != nil {
		return l, c, err
	}
	c, err = r.compileLocked(l.Conf)
	return l, c, err
}

// trialLocked returns a test of configurations. After a failure of the disk, which last may already be, it refuses new
// quotas without waiting again.
func (r *Reloader) trialLocked(last error) overlay.Trial {
	return func(conf *config.Config) error {
		if errors.Is(last, api.ErrUnavailable) && r.addsQuota(conf) {
			return last
		}
		c, err := r.compileLocked(conf)
		if err == nil {
			c.discard()
		} else if errors.Is(err, api.ErrUnavailable) {
			last = err
		}
		return err
	}
}

// addsQuota reports whether conf has a stored quota that the active configuration lacks.
func (r *Reloader) addsQuota(conf *config.Config) bool {
	had := map[string]bool{}
	if active := r.Active(); active != nil {
		for _, p := range active.Conf.Policies {
			had[p.Name] = counts.IsQuota(p)
		}
	}
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
		return p.FromAPI() && counts.IsQuota(p) && !had[p.Name]
	})
}

// publish records that l is installed, and reports what is new in it.
func (r *Reloader) publish(l *overlay.Layer) {
	if was := r.Active(); was != nil && l.DiffersOnlyInCustomers(was.Layer) {
		same := *was
		same.Layer = l
		r.active.Store(&same)
		return
	}
	var files ProtectedFiles
	if was := r.Active(); was != nil {
		files = was.ProtectedFiles
	}
	warnings := lint.StoredWarnings(l.Conf)
	was := r.active.Swap(&Active{
		Layer:     l,
		Since:     time.Now(),
		Hash:      sync.OnceValue(l.Conf.Hash),
		FleetHash: sync.OnceValue(func() string { return fleetHash(l.Conf) }),

		AutoDigests:    sync.OnceValue(func() map[string]string { return resolved.Digests(l.Conf) }),
		AccessWarnings: sync.OnceValue(func() config.Faults { return lint.AccessWarnings(l.Conf) }),
		storedWarnings: warnings,
		policyNames:    sync.OnceValue(func() map[string]bool { return policyNames(l.Conf) }),
		ProtectedFiles: files.next(l.Base.ProtectedFiles(), time.Now()),
	})
	if was == nil {
		r.logNews(nil, nil, warnings, l)
		r.noticeLostSecret(l)
		return
	}
	r.logNews(was.storedWarnings, was.Misfits(), warnings, l)
	r.reportCommits(was.Layer, l)
	for _, f := range r.onInstall {
		f()
	}
}

// logNews logs the warnings of stored policies and the rejected entries of l, except those that were known.
func (r *Reloader) logNews(knownWarnings config.Faults, knownMisfits []overlay.Misfit, warnings config.Faults, l *overlay.Layer) {
	known := map[any]bool{}
	for _, w := range knownWarnings {
		known[w] = true
	}
	version := func(m overlay.Misfit) overlay.Misfit { return overlay.Misfit{Key: m.Key, Revision: m.Revision} }
	for _, m := range knownMisfits {
		known[version(m)] = true
	}
	for _, w := range warnings {
		if !known[w] {
			r.logEach(config.Faults{w})
		}
	}
	for _, m := range l.Misfits() {
		if !known[version(m)] {
			r.process.Log.Warn("a stored change conflicts with this gateway's configuration",
				"key", m.Key, "revision", m.Revision, "reason", m.Reason, "earlier_version_in_force", m.InForce)
		}
	}
}

// fleetHash hashes a configuration without the sections that hold a gateway's own names, addresses and sizes.
func fleetHash(conf *config.Config) string {
	c := *conf
	unset(&c.Node)
	unset(&c.Admin)
	unset(&c.Listeners)
	unset(&c.TrustedProxies)
	unset(&c.TLS)
	unset(&c.JWT)
	unset(&c.Pools)
	unset(&c.Drains)
	unset(&c.Cache)
	unset(&c.Compress)
	unset(&c.Cluster)
	unset(&c.Control)
	unset(&c.Usage)
	unset(&c.Redis)
	unset(&c.Telemetry)
	unset(&c.Events)
	unset(&c.Alerts)
	unset(&c.ShutdownTimeout)
	return c.Hash()
}

func unset[T any](section *T) { *section = *new(T) }
