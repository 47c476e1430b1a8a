package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/admin"
	"weir/config"
	"weir/fleet"
	"weir/gateway"
	"weir/gateway/quota"
	"weir/store"
	"weir/usage/report"
)

// How long a configuration waits for the disk that quotas are kept on, before it fails.
const (
	startPatience  = time.Minute // nothing is in memory yet, and a large file is read twice
	reloadPatience = 5 * time.Second
)

// quotaDir is the directory that keeps quotas across restarts.
type quotaDir struct {
	life   context.Context
	log    *slog.Logger
	secret [16]byte // keys the gateway's hashes
	path   string   // empty until a quota needs the store

	unusable   string        // a directory that windows alone don't try again
	formerName string        // of the gateway that used the directory last, if known
	untold     config.Faults // counts that started anew in a reload that nobody waited for
}

// chooseSecret reads the node's secret from its directory, or makes a new one. Without quotas it writes nothing and tolerates a bad
// directory.
func (q *quotaDir) chooseSecret(conf *config.Config) error {
	rand.Read(q.secret[:]) //nolint:errcheck // it never fails
	dir, quota := conf.Node.DataDir, hasQuota(conf)
	if dir == "" {
		return nil
	}
	type answer struct {
		secret [16]byte
		name   string
		err    error
	}
	read := make(chan answer, 1)
	fresh := q.secret
	go func() { // who waits for it gives up on a disk that hangs
		if _, err := os.Stat(filepath.Join(dir, "secret")); err != nil && !quota {
			if errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
			read <- answer{secret: fresh, err: err}
			return
		}
		secret, err := store.Secret(dir, fresh)
		read <- answer{secret: secret, name: report.LastName(dir), err: err}
	}()
	got := answer{err: fmt.Errorf("read the node's secret: %s does not answer", dir)}
	select {
	case got = <-read:
	case <-time.After(reloadPatience):
	}
	switch {
	case got.err == nil:
		q.secret, q.formerName = got.secret, got.name
	case quota:
		return got.err
	default:
		q.log.Warn("node.data_dir cannot be read: a quota would need it", "error", got.err)
	}
	return nil
}

func hasQuota(conf *config.Config) bool { return slices.ContainsFunc(conf.Policies, isQuota) }

func isQuota(p config.Policy) bool { return p.Algorithm == "quota" && p.Mode != "off" }

// sharesWindow reports whether conf has a long window that the fleet shares. It is saved if it can be, for a restart of all gateways.
func sharesWindow(conf *config.Config) bool {
	return conf.Cluster.Enabled && slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
		return p.Counts() && p.Algorithm != "concurrency" && p.Scope == "cluster" && p.Mode != "off"
	})
}

// startedAnew logs which counts a reload has started anew, and returns what to tell its caller. Saving the file reloads it before
// weir reload can, so that gets the warnings of the watcher's reload too.
func (q *quotaDir) startedAnew(warnings config.Faults, byWatcher bool) config.Faults {
	for _, w := range warnings {
		q.log.Warn("check the configuration", "warning", w.Error())
	}
	if byWatcher {
		q.untold = warnings
		return warnings
	}
	warnings = append(q.untold, warnings...)
	q.untold = nil
	return warnings
}

// prepare loads a snapshot's quotas from disk before ctx ends. The first configuration with a quota opens the store.
// Call undo if the snapshot is not installed.
func (q *quotaDir) prepare(ctx context.Context, gw *gateway.Gateway, conf *config.Config, snap *gateway.Snapshot) (undo func(), err error) {
	release := func() {}
	dir := conf.Node.DataDir
	switch {
	case q.path != "" && (dir == "" || filepath.Clean(dir) != q.path):
		return nil, fmt.Errorf("node.data_dir cannot change while quotas are kept in %s: restart the gateway", q.path)
	case q.path != "" || !hasQuota(conf) && !sharesWindow(conf):
	case dir == "" && hasQuota(conf):
		q.log.Warn("quotas are forgotten at a restart: node.data_dir is empty")
	case dir == "" || q.unusable == dir && !hasQuota(conf):
	default:
		err := gw.Policies.Quotas.Open(ctx, func() (quota.Store, error) {
			gw.Policies.Quotas.SetGateway(fleet.ID(cmp.Or(q.formerName, conf.Node.Name)))
			return openStore(dir, q.secret)
		})
		if err != nil && hasQuota(conf) {
			return nil, fmt.Errorf("%w: quotas cannot be kept in %s: %w", admin.ErrUnavailable, dir, err)
		}
		if err != nil {
			q.log.Warn("shared windows are forgotten if all gateways restart at once", "error", err)
			q.unusable = dir
			break
		}
		q.path = filepath.Clean(dir)
		release = func() {
			ctx, cancel := context.WithTimeout(q.life, reloadPatience)
			defer cancel()
			if err := gw.Policies.Quotas.Close(ctx); err != nil {
				q.log.Error("cannot close the quota store", "error", err)
			}
			q.path = ""
		}
	}
	unload, err := gw.Policies.LoadQuotas(ctx, snap.Policies)
	if err != nil {
		release()
		return nil, fmt.Errorf("%w: quotas in %s: %w", admin.ErrUnavailable, filepath.Clean(dir), err)
	}
	return func() {
		unload()
		release()
	}, nil
}

func openStore(dir string, secret [16]byte) (quota.Store, error) {
	kept, err := store.Secret(dir, secret)
	if err != nil {
		return nil, err
	}
	if kept != secret {
		return nil, errors.New("they were saved under another secret than this process uses: restart it")
	}
	s, err := store.Open(dir)
	if err != nil {
		return nil, err // and not s, which would be an interface that is not nil
	}
	return s, nil
}
