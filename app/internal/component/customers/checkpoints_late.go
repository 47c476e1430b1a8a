package customers

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/customer"
	"weir/internal/customer/stored"
	"weir/internal/mono"
)

// This file has the part of [Checkpoints] that deals with running requests: the calls between gateways, and the late costs.

// spread waits until the gateways know the latest checkpoints, so that a request which ends after a change has returned is covered.
func (k *Checkpoints) spread(ctx context.Context) {
	k.late.report(ctx)
	for _, q := range k.allowances.quotas() {
		if sharesEstimates(q.Config()) {
			k.late.askPeersToCatchUp(ctx)
			return
		}
	}
}

// catchUp serves catchUpMethod.
func (k *Checkpoints) catchUp(ctx context.Context, none struct{}) (struct{}, error) {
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
func (k *Checkpoints) describeReserved(_ context.Context, query reservedQuery) (reply reservedReply, err error) {
	if k.allowances.gateway.Snapshot() == nil { // The gateway is still starting.
		return reply, nil
	}
	knows := func(name string) bool {
		_, exists := k.allowances.quotaNamed(name)
		return exists
	}
	reply.Customers = k.notices.reserved(query)
	if !knows(query.Policy) && slices.ContainsFunc(query.FormerNames, knows) {
		reply.Settling = query.Customers
	} else if k.late.isStopping() {
		reply.Settling = stillSettling(&k.settling, reply.Customers, time.Now())
	}
	return reply, nil
}

// lateEstimates returns the estimates of this gateway's requests that are running through a downgrade.
func (k *Checkpoints) lateEstimates() []customer.LateCost {
	snapshot := k.allowances.gateway.Snapshot()
	if snapshot == nil || !hasTopUps(k.store) {
		return nil
	}
	return policy.LateEstimates(snapshot.Policies, mono.Now())
}

// closeAbandoned reports the late costs that lost gateways can no longer report.
func (k *Checkpoints) closeAbandoned(customers []*customer.Customer, now time.Time) {
	if len(customers) == 0 {
		return
	}
	for name, q := range k.allowances.quotas() {
		for _, c := range customers {
			credit, _ := q.Credit(c, mono.Now())
			for _, tally := range credit.Abandoned(now) {
				k.late.tallies.adopt(lateReport{Customer: c.Name, Policy: name, Until: credit.Until, LateTally: tally})
			}
		}
	}
}

// cover gives back to the top-ups what late costs have taken.
func (k *Checkpoints) cover(ctx context.Context, reports []lateReport) error {
	byWallet := map[wallet][]lateReport{}
	for _, r := range reports {
		if q, exists := k.allowances.quotaNamed(r.Policy); exists {
			w := wallet{r.Customer, q.Config().Name}
			byWallet[w] = append(byWallet[w], r)
		}
	}
	return k.update(ctx, slices.Collect(maps.Keys(byWallet)), func(w wallet, latest stored.TopUp) customer.Checkpoint {
		point := latest.Checkpoint
		for _, r := range byWallet[w] {
			if r.Until.Equal(latest.Until) {
				point = point.Cover(r.LateTally)
			}
		}
		return point
	})
}
