package counts

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"

	"weir/gateway"
	"weir/gateway/policy/quota"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/fleet"
)

// Dir keeps quotas and long windows in the quota.db of node.data_dir. Calls of Load must not overlap.
type Dir struct {
	process  component.Process
	gateway  *gateway.Gateway
	fleet    *fleet.Fleet
	identity Identity
	path     string // empty until a quota needs the store
	unusable string // a directory that windows alone don't try again

	failure atomic.Pointer[error]
	unsaved atomic.Pointer[string] // why the directory is unusable
	awaited atomic.Pointer[string] // the directory whose emptied file waits for the counts of another gateway
}

// NewDir returns the Dir for gw's counts. It touches no disk.
func NewDir(p component.Process, gw *gateway.Gateway, f *fleet.Fleet, identity Identity) *Dir {
	d := &Dir{process: p, gateway: gw, fleet: f, identity: identity}
	rpc.Serve(f, intactMethod, func(context.Context, rpc.None) (bool, error) {
		return gw.Snapshot() != nil && d.Unready() == "", nil
	})
	return d
}

// IsQuota reports whether p is a quota that counts.
func IsQuota(p config.Policy) bool { return p.Algorithm == "quota" && p.Mode != "off" }

// HasQuota reports whether conf has a quota that counts.
func HasQuota(conf *config.Config) bool { return slices.ContainsFunc(conf.Policies, IsQuota) }

// hasLongWindow reports whether conf has a window that is saved if it can be: one of an hour or more, or a count that the fleet shares.
func hasLongWindow(conf *config.Config) bool {
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
		isWindow := p.Counts() && p.Algorithm != "concurrency" && p.Mode != "off"
		shared := conf.Cluster.Enabled && p.Scope == "cluster"
		return isWindow && (shared || p.SavesCounts() && p.Scope != "strict")
	})
}

// Load reads a snapshot's counts from disk before ctx ends. Call undo if the snapshot is not installed. An error of the disk
// wraps api.ErrUnavailable.
func (d *Dir) Load(ctx context.Context, snap *gateway.Snapshot) (undo func(), err error) {
	opened, err := d.open(ctx, snap.Conf)
	if err != nil {
		return nil, err
	}
	release := func() {}
	if opened {
		release = d.release
	}
	unload, err := d.gateway.Policies.LoadQuotas(ctx, snap.Policies)
	if err != nil {
		release()
		return nil, fmt.Errorf("%w: quotas in %s: %w", api.ErrUnavailable, filepath.Clean(snap.Conf.Node.DataDir), err)
	}
	return func() {
		unload()
		release()
	}, nil
}

// open opens the store for the first configuration that needs it.
func (d *Dir) open(ctx context.Context, conf *config.Config) (opened bool, err error) {
	dir := conf.Node.DataDir
	required := HasQuota(conf)
	switch {
	case d.path != "" && (dir == "" || filepath.Clean(dir) != d.path):
		return false, fmt.Errorf("node.data_dir cannot change while quotas are stored in %s: restart the gateway", d.path)
	case d.path != "", !required && !hasLongWindow(conf):
		return false, nil
	case dir == "" && required && !conf.Cluster.Enabled && !hasBackup(conf):
		d.process.Log.Warn("quota usage will be lost on restart: node.data_dir is empty")
		return false, nil
	case dir == "", d.unusable == dir && !required:
		return false, nil
	}
	quotas := d.gateway.Policies.Quotas
	err = quotas.Open(ctx, func() (quota.Store, error) {
		quotas.SetGateway(fleet.ID(cmp.Or(d.identity.formerName, conf.Node.Name)))
		return d.openStore(dir, conf)
	})
	if required && isLoss(err) {
		select {
		case <-d.process.Started: // the change that wants a quota is refused
		default:
			d.failure.Store(new(err))
		}
	}
	if err != nil && required {
		return false, fmt.Errorf("%w: quotas cannot be stored in %s: %w", api.ErrUnavailable, dir, err)
	}
	if err != nil {
		const warning = "cannot save the counters for limits with long windows, so a restart may reset them"
		d.process.Log.Warn(warning, "error", err)
		d.unsaved.Store(new(fmt.Sprintf("%s: %v; fix node.data_dir and restart", warning, err)))
		d.unusable = dir
		return false, nil
	}
	d.path = filepath.Clean(dir)
	d.failure.Store(nil)
	d.unsaved.Store(nil)
	return true, nil
}

// release closes a store that was opened for a configuration that did not become active.
func (d *Dir) release() {
	ctx, cancel := context.WithTimeout(d.process.Life, diskTimeout)
	defer cancel()
	if err := d.gateway.Policies.Quotas.Close(ctx); err != nil {
		d.process.Log.Error("cannot close the quota store", "error", err)
	}
	d.path = ""
}

// close writes the counts for the last time. Counts that are not saved fail the shutdown.
func (d *Dir) close(deadline component.Deadline) error {
	ctx, cancel := deadline.Context(component.DiskGrace, math.MaxInt64)
	defer cancel()
	err := d.gateway.Policies.Quotas.Close(ctx)
	if err != nil {
		d.process.Log.Error("some quota usage was not saved", "error", err)
	}
	return err
}
