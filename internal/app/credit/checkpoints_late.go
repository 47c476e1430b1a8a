package credit

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// This file has the part of [recorder] that deals with running requests: the calls between gateways, and the late costs.

// spread waits until the gateways know the latest checkpoints, so that a request which ends after a change has returned is covered.
func (k *recorder) spread(ctx context.Context) {
	k.late.report(ctx)
	for _, q := range k.allowances.quotas() {
		if q.Config().Scope != "local" {
			k.late.askPeersToCatchUp(ctx)
			return
		}
	}
}

// catchUp serves catchUpMethod.
func (k *recorder) catchUp(ctx context.Context, none struct{}) (struct{}, error) {
	select {
	case <-k.late.process.Started:
	default:
		return none, nil
	}
	_, err := k.store.Sync(ctx)
	k.follow()
	k.late.report(ctx)
	return none, err
}

// describeReserved serves reservedMethod.
func (k *recorder) describeReserved(_ context.Context, query reservedQuery) (reply reservedReply, err error) {
	if k.allowances.gateway.Snapshot() == nil { // The gateway is still starting.
		return reply, nil
	}
	if q, exists := k.allowances.quotaNamed(query.names()...); exists {
		reply.Names = q.Config().Names()
	}
	reply.Customers = k.reservations.own(query)
	if lacksRename := reply.Names != nil && !slices.Contains(reply.Names, query.Policy); lacksRename {
		reply.Settling = query.Customers
	} else if k.late.isStopping() {
		reply.Settling = stillSettling(&k.settling, reply.Customers, time.Now())
	}
	return reply, nil
}

// describeWatches serves watchMethod.
func (k *recorder) describeWatches(ctx context.Context, query watchQuery) (map[string]customer.LateTally, error) {
	if query.End != "" {
		k.pauses.end(query.End)
		return nil, nil
	}
	if k.allowances.gateway.Snapshot() == nil { // The gateway is still starting.
		return nil, nil
	}
	q, exists := k.allowances.quotaNamed(query.Names...)
	if !exists {
		return nil, nil
	}
	if query.Begin != "" {
		k.pauses.begin(query.Begin, query.Customers)
		ctx, cancel := context.WithTimeout(ctx, maxDrain)
		defer cancel()
		k.pauses.drain(ctx, query.Customers)
		q.Flush(ctx)
	}
	now := mono.Now()
	estimates := q.Estimates(now)
	tallies := map[string]customer.LateTally{}
	for _, name := range query.Customers {
		c := k.allowances.directory.Customer(name)
		if c == nil {
			continue
		}
		running, isRunning := estimates[name]
		credit, _ := q.Credit(c, now)
		if query.Begin != "" && (isRunning || credit.Number > 0) { // Without a checkpoint, new requests have the new limit.
			k.late.watches.begin(c, q.Config(), now)
		}
		if w := k.late.watches.pending(c, q.Config().Name); w != nil {
			tallies[name] = customer.LateTally{
				ID:       w.id,
				Updated:  now.Wall().UTC(),
				Base:     running.Base,
				Settled:  w.settled.Load(),
				Refunded: w.refunded.Load(),
				Open:     running.Units,
				Running:  isRunning || !k.late.isStopping(), // A stopping gateway may never see the checkpoint to close the tally.
			}
		}
	}
	return tallies, nil
}

// watchesInFleet asks the gateways that share the quota's counts and the control store, as far as they answer.
func (k *recorder) watchesInFleet(ctx context.Context, q policy.CustomerQuota, query watchQuery) watchTallies {
	query.Names = q.Config().Names()
	all := watchTallies{}
	add := func(tallies map[string]customer.LateTally) {
		for name, t := range tallies {
			all[name] = append(all[name], t)
		}
	}
	own, _ := k.describeWatches(ctx, query) // It never fails.
	add(own)
	if q.Config().Scope == "local" || !k.late.store.Shared() {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, k.late.fleet, watchMethod, query) {
		add(reply.Value)
	}
	return all
}

// lateEstimates returns the estimates of this gateway's requests that are running through a downgrade.
func (k *recorder) lateEstimates() []customer.LateCost {
	snapshot := k.allowances.gateway.Snapshot()
	if snapshot == nil || !hasTopUps(k.store) {
		return nil
	}
	return policy.LateEstimates(snapshot.Policies, mono.Now())
}

// closeAbandoned reports the late costs that lost gateways can no longer report.
func (k *recorder) closeAbandoned(customers []*customer.Customer, now time.Time) {
	if len(customers) == 0 {
		return
	}
	for name, q := range k.allowances.quotas() {
		for _, c := range customers {
			credit, _ := q.Credit(c, mono.Now())
			if !credit.HasAbandoned(now) {
				continue
			}
			q.Sync()
			count := q.Balances(mono.Now(), c)[0].Charged
			if count < 0 { // The next search tries again.
				continue
			}
			for _, tally := range credit.Abandoned(now, count) {
				k.late.tallies.adopt(lateReport{Customer: c.Name, Policy: name, Until: credit.Until, LateTally: tally})
			}
		}
	}
}

// cover gives back to the top-ups what late costs have taken.
func (k *recorder) cover(ctx context.Context, reports []lateReport) error {
	byWallet := map[wallet][]lateReport{}
	for _, r := range reports {
		q, exists := k.allowances.quotaNamed(r.Policy)
		if !exists {
			continue
		}
		p := q.Config()
		if q.Applies(customer.Credit{Policy: p.Name, Window: p.Window.Calendar, Until: r.Until}, mono.Now()) {
			w := wallet{r.Customer, p.Name}
			byWallet[w] = append(byWallet[w], r)
		}
	}
	return k.update(ctx, slices.Collect(maps.Keys(byWallet)), func(w wallet, latest stored.TopUp) customer.Checkpoint {
		point := latest.Checkpoint
		for _, r := range byWallet[w] {
			point = point.Cover(r.LateTally)
		}
		return point
	})
}
