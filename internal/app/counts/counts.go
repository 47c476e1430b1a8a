// Package counts keeps what clients have spent of their limits across restarts, and reports once if a start has lost some.
//
// Quotas and long windows are in quota.db, with a backup in PostgreSQL. Slow-refilling buckets and penalties are in buckets.state.
// The other gateways have the shared ones too, and package fleet exchanges those.
package counts

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/gateway/policy/quota"
	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

const (
	lossShownFor = time.Hour
	saveEvery    = time.Second
	askTimeout   = time.Second // It bounds a call to the other gateways.
)

// peerReply is a gateway's reply to startedMethod.
type peerReply struct {
	Started bool `json:"started"`
}

var startedMethod = rpc.Method[rpc.None, peerReply]{Topic: "counts.outlines", Request: rpc.Empty(), Response: rpc.JSON[peerReply]()}

// Sources are what the component needs of the others.
type Sources struct {
	Gateway  *gateway.Gateway
	Fleet    *fleet.Fleet
	Store    *control.Store
	Identity Identity
}

// Keeper is the component. It must start after the first configuration is active, and after the gateway has tried to join its cluster.
type Keeper struct {
	component.Base
	Dir *Dir

	process  component.Process
	from     Sources
	backup   *backup
	buckets  *bucketKeeper
	outlines *outlineFile

	started atomic.Bool
	loss    atomic.Pointer[string] // It says which counts the start has lost.
}

// New returns the component. It uses neither the disk nor the network.
func New(p component.Process, from Sources) (*Keeper, error) {
	backup, err := newBackup(p, from.Gateway)
	if err != nil {
		return nil, err
	}
	k := &Keeper{process: p, from: from, backup: backup}
	k.Dir = NewDir(p, from.Gateway, from.Fleet, from.Identity)
	k.buckets = &bucketKeeper{
		process:  p,
		policies: from.Gateway.Policies,
		dir:      p.Conf.Node.DataDir,
		secret:   from.Identity.Secret,
		report:   k.reportLoss,
	}
	k.outlines = &outlineFile{dir: p.Conf.Node.DataDir, gateway: from.Gateway}
	rpc.Serve(from.Fleet, startedMethod, func(context.Context, rpc.None) (peerReply, error) {
		return peerReply{Started: k.started.Load()}, nil
	})
	return k, nil
}

// Backup returns the part that keeps the counts in PostgreSQL. It must start before the gateway joins its cluster.
func (k *Keeper) Backup() component.Component { return k.backup }

// Start restores the buckets, and decides whether any counts are lost.
func (k *Keeper) Start(ctx context.Context) error {
	if !k.Dir.findCounts(ctx) {
		k.process.Log.Error("this gateway is not ready", "why", k.Dir.Unready())
	}
	k.buckets.load()

	active := k.from.Gateway.Policies.Outlines()
	earlier := k.outlines.load()
	k.reportLoss(k.gather(ctx, earlier, active).verdict(active))

	// A reload names the counts that an edit resets. This does the same for an edit that arrives with a restart.
	if earlier == nil {
		earlier = k.backup.found.policies
	}
	for _, warning := range resetsSince(earlier, active, k.from.Gateway.Snapshot().Conf) {
		k.process.Log.Warn("the configuration has changed since the last run", "warning", warning)
	}
	if k.outlines.saved.Release == "" {
		logChangedDefaults(ctx, k.process.Log, k.from.Gateway.Snapshot().Conf, k.from.Identity.wasUsed)
	}
	k.started.Store(true)
	return nil
}

// gather finds out where the counts have come from. earlier has the policies of the last run on this disk.
func (k *Keeper) gather(ctx context.Context, earlier, active []quota.Outline) evidence {
	e := evidence{
		disk:      k.from.Identity.hadCounts,
		backup:    k.backup.found,
		empty:     k.from.Gateway.Policies.Counts.Status().Empty,
		knownDisk: earlier != nil,
		stranger:  k.from.Fleet.HasForeignPeers(),
	}

	// Customers show that the fleet ran before, but a disk from that time also knows whether it had a quota.
	isNewDisk := !e.knownDisk && k.from.Identity.formerName == ""
	e.ranBefore = slices.ContainsFunc(earlier, isOwnQuota) || isNewDisk && k.hasSharedCustomers()
	if !e.disk && len(active) > 0 {
		e.peer = k.hasPeerWithCounts(ctx, e.empty)
	}
	return e
}

// hasPeerWithCounts reports whether another gateway has supplied the counts. isEmpty says that this gateway has none.
func (k *Keeper) hasPeerWithCounts(ctx context.Context, isEmpty bool) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return slices.ContainsFunc(rpc.CallAll(ctx, k.from.Fleet, startedMethod, rpc.None{}), func(reply rpc.Reply[peerReply]) bool {
		return reply.Value.Started || errors.Is(reply.Err, fleet.ErrNoHandler) || reply.Err != nil && !isEmpty
	})
}

// hasSharedCustomers reports whether a control store that outlives this gateway's disk has customers.
func (k *Keeper) hasSharedCustomers() bool {
	if backend := k.process.Conf.Control.Backend(); backend != "postgres" && backend != "etcd" {
		return false
	}
	for range k.from.Store.State().Entries(stored.CustomerPrefix) {
		return true
	}
	return false
}

// reportLoss logs a loss, and adds it to the counts_lost condition. It ignores "". Calls must not overlap.
func (k *Keeper) reportLoss(loss string) {
	if loss == "" {
		return
	}
	k.process.Log.Warn("some usage counters are missing", "warning", loss)
	if earlier := k.loss.Load(); earlier != nil {
		loss = *earlier + "; " + loss
	}
	k.loss.Store(&loss)
}

// Conditions reports a backup that is out of date, and for an hour the counts that the start has lost.
func (k *Keeper) Conditions() (all []alerts.Condition) {
	if trouble := k.backup.trouble.Load(); trouble != nil {
		all = append(all, *trouble)
	}
	if loss := k.loss.Load(); loss != nil && mono.Now().Sub(0) < lossShownFor {
		all = append(all, alerts.Condition{
			Kind:     finding.RestartLostCounts.Name,
			Severity: finding.RestartLostCounts.AlertSeverity(),
			Labels:   finding.RestartLostCounts.Label(nil),
			Summary:  *loss,
		})
	}
	return all
}

// Warnings names the counts that cannot be saved in node.data_dir.
func (k *Keeper) Warnings() (all []string) {
	for _, warning := range []*string{k.Dir.unsaved.Load(), k.buckets.unsaved.Load()} {
		if warning != nil {
			all = append(all, *warning)
		}
	}
	return all
}

// Run keeps the files up to date, and waits for a gateway that has the counts of an emptied quota.db.
func (k *Keeper) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { k.buckets.run(ctx) })
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); pause = backoff.UntilBeat(saveEvery) {
		k.outlines.save()
		k.Dir.findCounts(ctx)
	}
}

// Shutdown tells the fleet what only this gateway knows, and saves the counts for the last time.
func (k *Keeper) Shutdown() []component.Step {
	return []component.Step{
		{In: component.HandOver, Do: k.buckets.handOver},
		{In: component.Save, Through: component.Leave, Do: k.buckets.close},
		{In: component.Save, Through: component.Leave, Do: k.Dir.close},
		{In: component.Save, Through: component.Leave, Do: func(component.Deadline) error {
			if k.started.Load() { // After a failed start, the next one must still find the last run's policies.
				k.outlines.save()
			}
			return nil
		}},
	}
}
