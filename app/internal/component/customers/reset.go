package customers

import (
	"context"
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
	var points map[wallet]customer.Checkpoint
	write := func() error {
		next := func(w wallet, _ policy.CustomerQuota, _ mono.Time) (customer.Checkpoint, error) {
			return points[w], nil
		}
		return k.write(context.WithoutCancel(ctx), slices.Collect(maps.Keys(points)), next)
	}
	reset.Before = func(refs []policy.KeyRef) (err error) {
		if points, err = k.checkpointsOf(refs); err != nil {
			return err
		}
		if err := write(); err != nil { // This finds a failing store while nothing is lost.
			return fmt.Errorf("%w: the count was not reset, because the customer's top-ups cannot be updated: %w", api.ErrUnavailable, err)
		}
		return nil
	}
	done, err := apply(reset)
	if err != nil {
		return done, err
	}
	for w, point := range points {
		points[w] = point.Reset()
	}
	if err := write(); err != nil {
		done.Warnings = append(done.Warnings, fmt.Sprintf("the control store failed after the reset, so the customer can spend its "+
			"top-ups again: cancel those that it had used up (%v)", err))
	}
	return done, nil
}

// checkpointsOf returns a new checkpoint for each wallet whose count is among refs.
func (k *Checkpoints) checkpointsOf(refs []policy.KeyRef) (map[wallet]customer.Checkpoint, error) {
	points := map[wallet]customer.Checkpoint{}
	quotas := k.allowances.quotas()
	for _, ref := range refs {
		q, ok := quotas[ref.Policy]
		if !ok {
			continue
		}
		for _, c := range k.toppedUp() {
			if !q.Counts(c.Name, ref) {
				continue
			}
			credit, err := creditAt(q, c, mono.Now())
			if err != nil {
				return nil, err
			}
			points[wallet{c.Name, ref.Policy}] = credit.Checkpoint
		}
	}
	return points, nil
}
