package counts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/gateway/policy/quota"
	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/monitor/alerts"
	"weir/internal/remote/postgres"
	"weir/internal/telemetry/finding"
	"weir/limiter/escrow"
)

const (
	copyEvery      = 2 * time.Second
	retryUnread    = 250 * time.Millisecond // the gateway may be granting what was spent already
	connectTimeout = 3 * time.Second        // at the start
	loadTimeout    = time.Minute
	stopTimeout    = 3 * time.Second
)

// foundBackup describes the copy as it was at the start.
type foundBackup struct {
	unread   bool      // the database did not answer
	savedAt  time.Time // zero: there was no copy
	stopped  bool      // the gateway that wrote last has stopped in order
	policies []quota.Outline

	otherNode string // A lone gateway without a copy has found one under this name.
}

// backup keeps a copy of the counts in the fleet's PostgreSQL, so that they survive the loss of every disk. No request waits for it.
type backup struct {
	component.Base
	process component.Process
	gateway *gateway.Gateway
	db      *postgres.DB // nil: there is no copy
	tables  *tables
	found   foundBackup
	trouble atomic.Pointer[alerts.Condition]

	running context.Context // ends with the last update
	stop    context.CancelFunc

	mu      sync.Mutex // held during an update
	copier  copier
	started bool
	unread  bool
}

// databaseOf returns the connection string for the copy, or "".
func databaseOf(conf *config.Config) (dsn string, isUsage bool) {
	if conf.Usage.Enabled && conf.Usage.Postgres != "" {
		return string(conf.Usage.Postgres), true
	}
	return string(conf.Control.Postgres), false
}

// nodePrefix begins the names of lone gateways' copies.
func nodePrefix(conf *config.Config) string { return conf.Control.Name + "/node/" }

func hasBackup(conf *config.Config) bool {
	dsn, _ := databaseOf(conf)
	return dsn != "" && conf.Node.CopyCounts
}

func newBackup(p component.Process, gw *gateway.Gateway) (b *backup, err error) {
	b = &backup{process: p, gateway: gw}
	if !hasBackup(p.Conf) {
		return b, nil
	}
	dsn, isUsage := databaseOf(p.Conf)
	if b.db, err = postgres.Open(dsn); err != nil {
		return nil, err
	}
	fleet := nodePrefix(p.Conf) + p.Conf.Node.Name
	if p.Conf.Cluster.Enabled {
		fleet = p.Conf.Control.Name + "/cluster/" + p.Conf.Cluster.Name
	}
	t := &tables{db: b.db, fleet: []byte(fleet), run: rand.Uint64(), host: "weir_control"}
	if isUsage {
		t.host = "weir_usage_totals"
		t.expectsHost = true // the control store creates its table only for the first change
	}
	b.tables = t
	b.copier = copier{db: t, node: gw.Policies.Counts, now: gw.Policies.CountsNow}
	b.running, b.stop = context.WithCancel(p.Life)
	return b, nil
}

// Prepare follows a new password.
func (b *backup) Prepare(conf *config.Config) (component.Change, error) {
	dsn, _ := databaseOf(conf)
	first, _ := databaseOf(b.process.Conf)
	if b.db == nil || postgres.Target(dsn) != postgres.Target(first) {
		return component.Change{}, nil
	}
	return component.Change{Commit: func() { b.db.SetDSN(dsn) }}, nil
}

// needed reports whether some active policy has counts to copy.
func (b *backup) needed() bool {
	conf := b.gateway.Snapshot().Conf
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
		copied := p.Scope == "cluster" || p.Scope == "local" && !conf.Cluster.Enabled
		return copied && p.SavesCounts() && p.Mode != "off"
	})
}

// Start reads the copy, before the gateway joins its cluster. If the database is down, the gateway starts without it.
func (b *backup) Start(ctx context.Context) error {
	if b.db == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.started = true
	mayGetPolicies := b.process.Conf.Control.Backend() != "file"
	if !b.needed() && !mayGetPolicies {
		return nil
	}
	err := b.loadLocked(ctx)
	b.unread = err != nil
	b.found.unread = b.unread
	if b.needed() {
		b.noteLocked(err)
	}
	return nil
}

func (b *backup) loadLocked(ctx context.Context) error {
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if exist, err := b.copier.db.open(connecting, false); !exist {
		return err
	}
	loading, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	_, latest, err := b.copier.load(loading)
	if latest != nil {
		b.found = foundBackup{savedAt: latest.savedAt, stopped: latest.stopped}
		_ = json.Unmarshal(latest.policies, &b.found.policies) // they serve only for warnings
	} else if conf := b.process.Conf; err == nil && !conf.Cluster.Enabled {
		b.found.otherNode, err = b.tables.latestBelow(loading, nodePrefix(conf))
	}
	return err
}

// Run updates the copy regularly.
func (b *backup) Run(context.Context) {
	if b.db == nil {
		return
	}
	for pause := time.Duration(0); backoff.Sleep(b.running, pause); {
		pause = b.update(b.running, false)
	}
}

// update returns the pause until the next one.
func (b *backup) update(ctx context.Context, stopped bool) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.started, ctx.Err() != nil:
	case !b.copier.complete && !b.needed():
		b.trouble.Store(nil)
	default:
		policies, _ := json.Marshal(b.gateway.Policies.Outlines()) // strings and numbers always marshal
		err := b.copier.update(ctx, writer{stopped: stopped, policies: policies})
		b.started = !stopped
		b.unread = b.unread && err != nil
		if !errors.Is(ctx.Err(), context.Canceled) {
			b.noteLocked(err)
		}
	}
	if b.unread {
		return retryUnread
	}
	return copyEvery
}

// noteLocked publishes the result of an update, and logs a change.
func (b *backup) noteLocked(err error) {
	if cmp.Or(err, b.copier.skipped) == nil {
		if b.trouble.Swap(nil) != nil {
			b.process.Log.Info("usage counters are being copied to PostgreSQL")
		}
		return
	}
	trouble := &alerts.Condition{
		Kind:     finding.CountsUncopied.Name,
		Severity: finding.CountsUncopied.AlertSeverity(),
		After:    b.gateway.Snapshot().Conf.Alerts.After,
		Labels:   finding.CountsUncopied.Label(nil),
	}
	switch {
	case errors.Is(err, errRestoring):
		return // the other store reports that, unless it is just creating its tables
	case b.unread:
		trouble.Summary = fmt.Sprintf("cannot read the usage counters in PostgreSQL, so earlier usage may not count toward limits until this is fixed: %v", err)
	case err != nil:
		trouble.Summary = fmt.Sprintf("usage counters cannot be copied to PostgreSQL, so they will be lost if all gateways lose their disks: %v", err)
	case errors.Is(b.copier.skipped, escrow.ErrNoRoom):
		trouble.Summary = "some usage counters in PostgreSQL do not fit in memory: raise node.limiter_memory and restart"
	default:
		trouble.Summary = "some usage counters in PostgreSQL are damaged: truncate weir_counts and weir_count_writers, " +
			"and the running gateways will repopulate both tables"
	}
	if b.trouble.Swap(trouble) == nil {
		b.process.Log.Warn("the PostgreSQL copy of the usage counters needs attention", "warning", trouble.Summary)
	}
}

// Shutdown copies the last counts.
func (b *backup) Shutdown() []component.Step {
	if b.db == nil {
		return nil
	}
	return []component.Step{{In: component.Save, Through: component.Flush, Do: func(d component.Deadline) error {
		ctx, cancel := d.Context(component.DiskGrace, stopTimeout)
		defer cancel()
		context.AfterFunc(ctx, b.stop) // a running update may finish, because a cancelled one would need a rewrite
		b.update(ctx, true)
		b.db.Close()
		return nil
	}}}
}
