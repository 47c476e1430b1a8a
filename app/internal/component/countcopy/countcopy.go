// Package countcopy keeps a copy of the counts in the fleet's PostgreSQL, so that they survive the loss of every disk.
// No request waits for it.
package countcopy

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

	"weir/alerts"
	"weir/app/internal/component"
	"weir/config"
	"weir/gateway"
	"weir/gateway/quota"
	"weir/internal/backoff"
	"weir/internal/escrow"
	"weir/internal/postgres"
)

const (
	copyEvery      = 2 * time.Second
	retryUnread    = 250 * time.Millisecond // the gateway may be granting what was spent already
	connectTimeout = 3 * time.Second        // at the start
	loadTimeout    = time.Minute
	stopTimeout    = 3 * time.Second
)

// Found describes the copy as it was at the start.
type Found struct {
	Unread   bool      // the database did not answer
	SavedAt  time.Time // zero: there was no copy
	Stopped  bool      // the gateway that wrote last has stopped in order
	Policies []quota.Outline

	OtherNode string // A lone gateway without a copy has found one under this name.
}

// Copy is the component.
type Copy struct {
	component.Base
	process component.Process
	gateway *gateway.Gateway
	db      *postgres.DB // nil: there is no copy
	tables  *tables
	found   Found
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

// New returns the component. It does not use the network.
func New(p component.Process, gw *gateway.Gateway) (c *Copy, err error) {
	c = &Copy{process: p, gateway: gw}
	dsn, isUsage := databaseOf(p.Conf)
	if dsn == "" || !p.Conf.Node.CopyCounts {
		return c, nil
	}
	if c.db, err = postgres.Open(dsn); err != nil {
		return nil, err
	}
	fleet := nodePrefix(p.Conf) + p.Conf.Node.Name
	if p.Conf.Cluster.Enabled {
		fleet = p.Conf.Control.Name + "/cluster/" + p.Conf.Cluster.Name
	}
	t := &tables{db: c.db, fleet: []byte(fleet), run: rand.Uint64(), host: "weir_control"}
	if isUsage {
		t.host = "weir_usage_totals"
		t.expectsHost = true // the control store creates its table only for the first change
	}
	c.tables = t
	c.copier = copier{db: t, node: gw.Policies.Counts, now: gw.Policies.CountsNow}
	c.running, c.stop = context.WithCancel(p.Life)
	return c, nil
}

// Prepare follows a new password.
func (c *Copy) Prepare(conf *config.Config) (component.Change, error) {
	dsn, _ := databaseOf(conf)
	first, _ := databaseOf(c.process.Conf)
	if c.db == nil || postgres.Target(dsn) != postgres.Target(first) {
		return component.Change{}, nil
	}
	return component.Change{Commit: func() { c.db.SetDSN(dsn) }}, nil
}

// needed reports whether some active policy has counts to copy.
func (c *Copy) needed() bool {
	conf := c.gateway.Snapshot().Conf
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
		copied := p.Scope == "cluster" || p.Scope == "local" && !conf.Cluster.Enabled
		return copied && p.SavesCounts() && p.Mode != "off"
	})
}

// Start reads the copy, before the gateway joins its cluster. If the database is down, the gateway starts without it.
func (c *Copy) Start(ctx context.Context) error {
	if c.db == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = true
	mayGetPolicies := c.process.Conf.Control.Backend() != "file"
	if !c.needed() && !mayGetPolicies {
		return nil
	}
	err := c.loadLocked(ctx)
	c.unread = err != nil
	c.found.Unread = c.unread
	if c.needed() {
		c.noteLocked(err)
	}
	return nil
}

func (c *Copy) loadLocked(ctx context.Context) error {
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if exist, err := c.copier.db.open(connecting, false); !exist {
		return err
	}
	loading, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	_, latest, err := c.copier.load(loading)
	if latest != nil {
		c.found = Found{SavedAt: latest.savedAt, Stopped: latest.stopped}
		_ = json.Unmarshal(latest.policies, &c.found.Policies) // they serve only for warnings
	} else if conf := c.process.Conf; err == nil && !conf.Cluster.Enabled {
		c.found.OtherNode, err = c.tables.latestBelow(loading, nodePrefix(conf))
	}
	return err
}

// Found returns what Start has found.
func (c *Copy) Found() Found { return c.found }

// Run updates the copy regularly.
func (c *Copy) Run(context.Context) {
	if c.db == nil {
		return
	}
	for pause := time.Duration(0); backoff.Sleep(c.running, pause); {
		pause = c.update(c.running, false)
	}
}

// update returns the pause until the next one.
func (c *Copy) update(ctx context.Context, stopped bool) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.started, ctx.Err() != nil:
	case !c.copier.complete && !c.needed():
		c.trouble.Store(nil)
	default:
		policies, _ := json.Marshal(c.gateway.Policies.Outlines()) // strings and numbers always marshal
		err := c.copier.update(ctx, writer{stopped: stopped, policies: policies})
		c.started = !stopped
		c.unread = c.unread && err != nil
		if !errors.Is(ctx.Err(), context.Canceled) {
			c.noteLocked(err)
		}
	}
	if c.unread {
		return retryUnread
	}
	return copyEvery
}

// noteLocked publishes the result of an update, and logs a change.
func (c *Copy) noteLocked(err error) {
	if cmp.Or(err, c.copier.skipped) == nil {
		if c.trouble.Swap(nil) != nil {
			c.process.Log.Info("usage counters are being copied to PostgreSQL")
		}
		return
	}
	trouble := &alerts.Condition{
		Kind:     "counts_unsaved",
		Severity: alerts.Warning,
		After:    c.gateway.Snapshot().Conf.Alerts.After,
		Labels:   alerts.Labels{"store": "postgres"},
	}
	switch {
	case errors.Is(err, errRestoring):
		return // the other store reports that, unless it is just creating its tables
	case c.unread:
		trouble.Summary = fmt.Sprintf("cannot read the usage counters in PostgreSQL, so earlier usage may not count toward limits until this is fixed: %v", err)
	case err != nil:
		trouble.Summary = fmt.Sprintf("usage counters cannot be copied to PostgreSQL, so they will be lost if all gateways lose their disks: %v", err)
	case errors.Is(c.copier.skipped, escrow.ErrNoRoom):
		trouble.Summary = "some usage counters in PostgreSQL do not fit in memory: raise node.limiter_memory and restart"
	default:
		trouble.Summary = "some usage counters in PostgreSQL are damaged: truncate weir_counts and weir_count_writers, " +
			"and the running gateways will repopulate both tables"
	}
	if c.trouble.Swap(trouble) == nil {
		c.process.Log.Warn("the PostgreSQL copy of the usage counters needs attention", "warning", trouble.Summary)
	}
}

// Conditions says why the copy is not up to date.
func (c *Copy) Conditions() []alerts.Condition {
	if trouble := c.trouble.Load(); trouble != nil {
		return []alerts.Condition{*trouble}
	}
	return nil
}

// Shutdown copies the last counts.
func (c *Copy) Shutdown() []component.Step {
	if c.db == nil {
		return nil
	}
	return []component.Step{{In: component.Save, Through: component.Flush, Do: func(d component.Deadline) error {
		ctx, cancel := d.Context(component.DiskGrace, stopTimeout)
		defer cancel()
		context.AfterFunc(ctx, c.stop) // a running update may finish, because a cancelled one would need a rewrite
		c.update(ctx, true)
		c.db.Close()
		return nil
	}}}
}
