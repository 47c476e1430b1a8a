package credit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/base/mono"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// resetter clears counts at all gateways.
type resetter = func(policy.Reset) (policy.KeyReset, error)

// Reset applies a reset of counts so that it refills a customer's limit, and not the top-ups that it has spent.
func (k *recorder) Reset(ctx context.Context, reset policy.Reset, apply resetter) (policy.KeyReset, error) {
	var cleared []wallet
	var before checkpoints
	reset.Before = func(refs []policy.KeyRef) (err error) {
		cleared = k.walletsOf(refs)
		before, err = k.recordCounts(ctx, cleared)
		return err
	}
	done, err := apply(reset)
	if errors.Is(err, policy.ErrStoreDown) { // Only the counts in Redis are still there.
		for name, q := range k.allowances.quotas() {
			cleared = slices.DeleteFunc(cleared, func(w wallet) bool { return w.quota == name && q.Config().Scope == "strict" })
		}
	} else if err != nil {
		return done, err
	}
	ctx = context.WithoutCancel(ctx)
	if len(before) > 0 {
		retire := func(_ wallet, latest stored.TopUp) customer.Checkpoint { return latest.Reset() }
		if err := k.update(ctx, cleared, retire); err != nil {
			done.Warnings = append(done.Warnings, fmt.Sprintf("the customer can spend its top-ups again until you repeat the reset: %v", err))
		}
	}
	if err := k.armThresholds(ctx, cleared); err != nil {
		done.Warnings = append(done.Warnings, fmt.Sprintf("quota.threshold events are not sent again until you repeat the reset: %v", err))
	}
	return done, err
}

// recordCounts commits checkpoints with the wallets' present counts, and returns them.
func (k *recorder) recordCounts(ctx context.Context, wallets []wallet) (checkpoints, error) {
	const attempts = 5
	for range attempts {
		points, err := k.checkpointsOf(ctx, wallets)
		if err != nil {
			return nil, err
		}
		overtaken, err := k.write(ctx, points)
		if err != nil {
			return nil, fmt.Errorf("%w: the count was not reset, because the customer's top-ups cannot be updated: %w", api.ErrUnavailable, err)
		}
		if !overtaken {
			return points, nil
		}
	}
	return nil, fmt.Errorf("%w: the count was not reset, because the customer's top-ups keep changing: try again", api.ErrUnavailable)
}

// walletsOf returns the wallets whose counts are among refs, including those without top-ups.
func (k *recorder) walletsOf(refs []policy.KeyRef) (all []wallet) {
	for name, q := range k.allowances.quotas() {
		if !slices.ContainsFunc(refs, func(ref policy.KeyRef) bool { return q.Config().AnswersTo(ref.Policy) }) {
			continue
		}
		for c := range k.allowances.directory.Billable() {
			if slices.ContainsFunc(refs, func(ref policy.KeyRef) bool { return q.Counts(c.Name, ref) }) {
				all = append(all, wallet{c.Name, name})
			}
		}
	}
	return all
}

// checkpointsOf returns a new checkpoint for each of the wallets whose customer has top-ups.
func (k *recorder) checkpointsOf(ctx context.Context, wallets []wallet) (checkpoints, error) {
	points := checkpoints{}
	now := mono.Now()
	for name, q := range k.allowances.quotas() {
		isOther := func(c *customer.Customer) bool { return !slices.Contains(wallets, wallet{c.Name, name}) }
		owners := slices.DeleteFunc(k.toppedUp(), isOther)
		for batch := range slices.Chunk(owners, readAtOnce) {
			if len(k.lost.inDoubt(ctx, q.Config(), namesOf(batch)...)) > 0 {
				return nil, errCountUnknown
			}
			for i, b := range k.balances(ctx, q, now, batch...) {
				if b.Spent < 0 {
					return nil, errCountUnknown
				}
				if b.Credit.AwaitsLateCosts() {
					return nil, fmt.Errorf("%w: the count was not reset, because requests from before the customer's downgrade "+
						"have no final cost yet: try again when they have ended, or a minute after a crash", api.ErrUnavailable)
				}
				points[wallet{batch[i].Name, name}] = nextCheckpoint(q, batch[i], b.Spent, now)
			}
		}
	}
	return points, nil
}

// armThresholds records the resets of some counts in the [resetLog].
func (k *recorder) armThresholds(ctx context.Context, wallets []wallet) error {
	if len(wallets) == 0 || len(k.allowances.conf().Events.QuotaThresholds) == 0 {
		return nil
	}
	if err := k.store.Missing(); err != nil { // A commit would hide that the store's file is missing.
		return err
	}
	quotas := k.allowances.quotas()
	_, err := k.store.Change(ctx, k.commit(stored.SendAction), func(state *control.State) (values, error) {
		entries := values{}
		for _, w := range wallets {
			if q, exists := quotas[w.quota]; exists {
				key, value := resetLog{state: state, policy: q.Config(), end: q.End(time.Now())}.next(w.customer)
				entries[key] = value
			}
		}
		return entries, nil
	})
	return err
}
