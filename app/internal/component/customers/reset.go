package customers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"weir/gateway/policy"
	"weir/internal/api"
	"weir/internal/customer"
	"weir/internal/mono"
)

// resetter clears counts at all gateways.
type resetter = func(policy.Reset) (policy.KeyReset, error)

// Reset applies a reset of counts so that it refills a customer's limit, and not the top-ups that it has spent.
func (k *Checkpoints) Reset(ctx context.Context, reset policy.Reset, apply resetter) (policy.KeyReset, error) {
	var before checkpoints
	reset.Before = func(refs []policy.KeyRef) (err error) {
		if before, err = k.checkpointsOf(ctx, refs); err != nil {
			return err
		}
		if err := k.write(ctx, before); err != nil {
			return fmt.Errorf("%w: the count was not reset, because the customer's top-ups cannot be updated: %w", api.ErrUnavailable, err)
		}
		return nil
	}
	done, err := apply(reset)
	if errors.Is(err, policy.ErrStoreDown) { // Only the counts in Redis are still there.
		for name, q := range k.allowances.quotas() {
			maps.DeleteFunc(before, func(w wallet, _ customer.Checkpoint) bool { return w.quota == name && q.Config().Scope == "strict" })
		}
	} else if err != nil {
		return done, err
	}
	if len(before) == 0 {
		return done, err
	}
	retire := func(_ wallet, latest customer.Checkpoint) customer.Checkpoint { return latest.Reset() }
	if err := k.update(context.WithoutCancel(ctx), slices.Collect(maps.Keys(before)), retire); err != nil {
		done.Warnings = append(done.Warnings, fmt.Sprintf("the customer can spend its top-ups again until you repeat the reset: %v", err))
	}
	return done, err
}

// checkpointsOf returns a new checkpoint for each wallet whose count is among refs.
func (k *Checkpoints) checkpointsOf(ctx context.Context, refs []policy.KeyRef) (checkpoints, error) {
	points := checkpoints{}
	now := mono.Now()
	for name, q := range k.allowances.quotas() {
		for _, c := range k.toppedUp() {
			if !slices.ContainsFunc(refs, func(ref policy.KeyRef) bool { return q.Counts(c.Name, ref) }) {
				continue
			}
			spent := k.balances(ctx, q, now, c)[0].Spent
			if spent < 0 {
				return nil, errCountUnknown
			}
			points[wallet{c.Name, name}] = nextCheckpoint(q, c, spent, now)
		}
	}
	return points, nil
}
