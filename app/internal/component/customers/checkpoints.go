package customers

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/control"
	"weir/gateway/policy"
	"weir/internal/api"
	"weir/internal/backoff"
	"weir/internal/customer"
	"weir/internal/customer/stored"
	"weir/internal/mono"
)

const (
	checkpointEvery = 250 * time.Millisecond
	// insistAfter keeps gateways whose files differ from overwriting each other's checkpoints without a pause.
	insistAfter = time.Minute
	// checkpointPauseFactor is pauseFactor for the search of changed limits.
	checkpointPauseFactor = 20
)

var errCountUnknown = fmt.Errorf("%w: Redis does not say what the customer has spent: try again later", api.ErrUnavailable)

// Checkpoints records a [customer.Checkpoint] whenever the limit of a customer with top-ups changes, whatever the cause.
// Any gateway may do so. The first commit wins, and the others then find nothing to record.
type Checkpoints struct {
	store      *control.Store
	allowances *allowances
	follow     func() // It brings the directory to the store's state.
	commit     func(action string) control.Commit

	changed chan struct{}
	written sync.Map // It has the limit that this gateway has lately recorded for a wallet.
	failure atomic.Pointer[string]
}

// wallet names a customer's top-ups for one quota.
type wallet struct{ customer, quota string }

// wake says that limits may have changed.
func (k *Checkpoints) wake() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// run records the checkpoints that come due, until ctx ends.
func (k *Checkpoints) run(ctx context.Context) {
	forget := time.Tick(insistAfter)
	var took, previous time.Duration
	for backoff.Sleep(ctx, checkpointPauseFactor*min(took, previous)) { // One slow search may be a stall.
		select {
		case <-ctx.Done():
			return
		case <-forget:
			k.written.Clear()
		case <-k.changed:
		case <-time.After(checkpointEvery):
		}
		began := time.Now()
		due := k.due(k.toppedUp())
		took, previous = time.Since(began), took
		k.recordAll(ctx, due)
	}
}

// toppedUp returns the customers that have top-ups, including deleted ones.
func (k *Checkpoints) toppedUp() (all []*customer.Customer) {
	if !hasTopUps(k.store) {
		return nil
	}
	for c := range k.allowances.directory.Billable() {
		if len(c.Credits) > 0 {
			all = append(all, c)
		}
	}
	return all
}

// due returns the wallets whose limit is neither that of their checkpoint, nor one that another gateway has just overruled.
func (k *Checkpoints) due(customers []*customer.Customer) (all []wallet) {
	if len(customers) == 0 {
		return nil
	}
	now := mono.Now()
	for name, q := range k.allowances.quotas() {
		for _, c := range customers {
			credit, base := q.Credit(c, now)
			w := wallet{c.Name, name}
			if isOutdated(credit, base) && !c.Deleted && !k.wrote(w, base) {
				all = append(all, w)
			}
		}
	}
	return all
}

func (k *Checkpoints) wrote(w wallet, base int64) bool {
	last, _ := k.written.Load(w)
	return last == base
}

func isOutdated(credit customer.Credit, base int64) bool {
	return credit.Number > 0 && credit.Base != base
}

// recordAll records the checkpoints of any number of wallets, and keeps a failure for the status.
func (k *Checkpoints) recordAll(ctx context.Context, due []wallet) {
	for batch := range slices.Chunk(due, readAtOnce) {
		if err := k.record(ctx, batch); err != nil {
			k.failure.Store(new(unrecordedWarning(batch, err)))
			return
		}
	}
	k.failure.Store(nil)
}

func unrecordedWarning(due []wallet, err error) string {
	var names []string
	for _, w := range due {
		names = append(names, w.customer)
	}
	slices.Sort(names)
	return fmt.Sprintf("the limits of %s have changed, and weir cannot record what is left of their top-ups, so a lower limit "+
		"does not apply yet: %v", some(slices.Compact(names)), err)
}

func (k *Checkpoints) warnings() []string {
	if text := k.failure.Load(); text != nil {
		return []string{*text}
	}
	return nil
}

// recordFor records the checkpoints that are due for one customer, so that a change has had its effect when its call returns.
func (k *Checkpoints) recordFor(call *api.Call, name string) (warnings []string) {
	c := k.allowances.directory.Customer(name)
	if c == nil || len(c.Credits) == 0 || call.Write.DryRun {
		return nil
	}
	for quota := range k.allowances.quotas() {
		k.written.Delete(wallet{name, quota})
	}
	due := k.due([]*customer.Customer{c})
	if err := k.record(call.Context(), due); err != nil {
		return []string{unrecordedWarning(due, err)}
	}
	return nil
}

// record commits a checkpoint for those of the wallets that still need one.
func (k *Checkpoints) record(ctx context.Context, due []wallet) error {
	quotas := k.allowances.quotas()
	for name, q := range quotas {
		if slices.ContainsFunc(due, func(w wallet) bool { return w.quota == name }) {
			q.Sync()
		}
	}
	return k.write(ctx, due, func(w wallet, q policy.CustomerQuota, now mono.Time) (none customer.Checkpoint, _ error) {
		c := k.allowances.directory.Customer(w.customer)
		if c == nil || !isOutdated(q.Credit(c, now)) {
			return none, nil
		}
		credit, err := creditAt(q, c, now)
		return credit.Checkpoint, err
	})
}

// creditAt returns a customer's credit with a new checkpoint.
func creditAt(q policy.CustomerQuota, c *customer.Customer, now mono.Time) (customer.Credit, error) {
	credit, base := q.Credit(c, now)
	spent := q.Balances(now, c)[0].Spent
	if spent < 0 {
		return credit, errCountUnknown
	}
	credit.Checkpoint = credit.Next(min(spent, customer.MaxLimit), base, q.Config().Settle != "")
	return credit, nil
}

// checkpointOf returns a wallet's next checkpoint, or the zero value if it needs none.
type checkpointOf func(wallet, policy.CustomerQuota, mono.Time) (customer.Checkpoint, error)

// write puts each wallet's next checkpoint into its newest top-up, in one commit.
func (k *Checkpoints) write(ctx context.Context, wallets []wallet, next checkpointOf) error {
	if len(wallets) == 0 {
		return nil
	}
	bases := map[wallet]int64{}
	_, err := k.store.Change(ctx, k.commit(stored.CheckpointAction), func(state *control.State) (values, error) {
		k.follow()
		clear(bases)
		changed := values{}
		quotas := k.allowances.quotas()
		now := mono.Now()
		for _, w := range wallets {
			q, exists := quotas[w.quota]
			if !exists {
				continue
			}
			point, err := next(w, q, now)
			if err != nil {
				return nil, err
			}
			if t, ok := latestTopUp(state, w.customer, q, now); ok && point.Number > 0 {
				point.Number = t.Number + 1
				t.Checkpoint = point
				changed[stored.TopUpKey(t.Customer, t.ID)] = t.Encode()
				bases[w] = point.Base
			}
		}
		return changed, nil
	})
	if err != nil {
		return err
	}
	k.follow()
	for w, base := range bases {
		k.written.Store(w, base)
	}
	return nil
}

// latestTopUp returns the top-up that holds the latest checkpoint of a quota's current period.
func latestTopUp(state *control.State, name string, q policy.CustomerQuota, now mono.Time) (latest stored.TopUp, ok bool) {
	for _, t := range stored.TopUpsOf(state, name) {
		if isFor(q.Config(), t.Credit()) && !hasEnded(t.Until, now.Wall()) && t.Number > latest.Number {
			latest = t
		}
	}
	return latest, latest.Number > 0
}
