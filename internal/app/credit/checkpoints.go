package credit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const (
	checkpointsAtOnce = 200 // With a tally for each gateway, they must fit one record of the store.
	maxCountReads     = 5
	checkpointEvery   = 250 * time.Millisecond
	// insistAfter keeps gateways whose files differ from overwriting each other's checkpoints without a pause.
	insistAfter = time.Minute
	// A pause is checkpointPauseFactor times as long as a search, which bounds the cost of many customers.
	checkpointPauseFactor = 20
	maxCheckpointPause    = 2 * time.Second
	warnOfBalanceFor      = time.Hour          // in the status
	showDoubtFor          = 7 * 24 * time.Hour // at the customer
	maxCallTime           = 5 * time.Second    // A raise that is this recent belongs to the call, even if the search found it first.
)

var (
	errUnreadableCount = errors.New("the customer's balance is unknown because Redis or a gateway is unreachable, " +
		"or a gateway is shutting down or still has the quota's former name")
	errCountUnknown = fmt.Errorf("%w: %w: try again in a minute", api.ErrUnavailable, errUnreadableCount)
)

// recorder records a [customer.Checkpoint] whenever the limit of a customer with top-ups changes, whatever the cause.
// Any gateway may do so. The first commit wins, and the others then find nothing to record.
type recorder struct {
	store        *control.Store
	allowances   *allowances
	lost         *lostGateways
	reservations *reservations
	follow       func() // It brings the directory to the store's state.
	commit       func(action string) control.Commit

	late         *lateCosts
	pauses       pauses
	changed      chan struct{}
	written      sync.Map                 // It has the limit that this gateway has lately recorded for a wallet.
	lastWarnings atomic.Pointer[[]string] // They are those of the last search.

	settling recentNames
}

// wallet names a customer's top-ups for one quota.
type wallet struct{ customer, quota string }

// checkpoints has the next checkpoint of some wallets.
type checkpoints = map[wallet]customer.Checkpoint

// wake says that limits may have changed.
func (k *recorder) wake() {
	k.late.wake()
	signal(k.changed)
}

// run records the checkpoints that come due, until ctx ends.
func (k *recorder) run(ctx context.Context) {
	forget := time.Tick(insistAfter)
	var earlier checkpoints
	var took, previous time.Duration
	for backoff.Sleep(ctx, min(checkpointPauseFactor*min(took, previous), maxCheckpointPause)) { // One slow search may be a stall.
		select {
		case <-ctx.Done():
			return
		case <-forget:
			k.written.Clear()
		case <-k.changed:
		case <-time.After(backoff.UntilBeat(checkpointEvery)):
		}
		began := time.Now()
		customers := k.toppedUp()
		k.closeAbandoned(customers, began)
		due := k.due(ctx, customers)
		took, previous = time.Since(began), took
		k.keepRaises(due, earlier)
		earlier = due
		_, _ = k.write(ctx, due) // The next search tries again, and the store, Redis and lost gateways have their own alerts.
		k.lastWarnings.Store(new(doubtWarnings(customers, began.Add(-warnOfBalanceFor))))
	}
}

// toppedUp returns the customers that have top-ups, including deleted ones.
func (k *recorder) toppedUp() (all []*customer.Customer) {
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

// due returns a checkpoint for each wallet whose limit has changed. It is the zero value if the count is unknown.
func (k *recorder) due(ctx context.Context, customers []*customer.Customer) checkpoints {
	due := checkpoints{}
	if len(customers) == 0 {
		return due
	}
	for name, q := range k.allowances.quotas() {
		now := mono.Now()
		changed := slices.DeleteFunc(slices.Clone(customers), func(c *customer.Customer) bool { return !k.isDue(q, c, now) })
		postponed := k.postponed(ctx, q, changed...)
		for _, c := range changed {
			due[wallet{c.Name, name}] = customer.Checkpoint{}
		}
		ready := slices.DeleteFunc(changed, func(c *customer.Customer) bool { return postponed[c.Name] })
		for owner, point := range k.nextCheckpoints(ctx, q, now, ready) {
			due[wallet{owner, name}] = point
		}
	}
	return due
}

// nextCheckpoints reads the customers' counts, and returns their checkpoints by name. First checkpoints and those of lower limits
// have the tallies of the [watches]. If a cost becomes final during the read in spite of the [pauses], the count may or may not
// include it, so the count is read again. After the last read such a change counts as if it had come after the read.
func (k *recorder) nextCheckpoints(ctx context.Context, q policy.CustomerQuota, now mono.Time, customers []*customer.Customer,
) map[string]customer.Checkpoint {
	var watched []string
	for _, c := range customers {
		if credit, base := q.Credit(c, now); credit.Number == 0 || base < credit.Base {
			watched = append(watched, c.Name)
		}
	}
	var before watchTallies
	if len(watched) > 0 {
		read := rand.Text()
		before = k.watchesInFleet(ctx, q, watchQuery{Customers: watched, Begin: read})
		defer k.watchesInFleet(context.WithoutCancel(ctx), q, watchQuery{End: read})
	}
	points := map[string]customer.Checkpoint{}
	for reads := 0; reads < maxCountReads && len(customers) > 0; reads++ {
		q.Sync()
		for batch := range slices.Chunk(customers, readAtOnce) {
			balances, isComplete := k.readBalances(ctx, q, now, batch)
			for i, b := range balances {
				c := batch[i]
				point := nextCheckpoint(q, c, b.Spent, now).Including(before[c.Name])
				credit, _ := q.Credit(c, now)
				isRaise := credit.Number > 0 && point.Base > credit.Base
				if isRaise && (!isComplete || k.lost.mayCorrect(q.Config())) {
					point.BlindRaiseAt = now.Wall().UTC() // Unlike a lower limit, a higher one can't wait for a lost gateway.
				}
				points[c.Name] = point
			}
		}
		if len(before) == 0 {
			break
		}
		after := k.watchesInFleet(ctx, q, watchQuery{Customers: slices.Collect(maps.Keys(before))})
		uncertain := before.advance(after)
		customers = slices.DeleteFunc(slices.Clone(customers), func(c *customer.Customer) bool { return !uncertain[c.Name] })
	}
	return points
}

// balances returns the customers' balances without the estimates of running requests, as far as their gateways answer.
func (k *recorder) balances(ctx context.Context, q policy.CustomerQuota, now mono.Time, customers ...*customer.Customer) []policy.Balance {
	all, _ := k.readBalances(ctx, q, now, customers)
	return all
}

// readBalances is balances, and also reports whether all gateways that it asked have answered.
func (k *recorder) readBalances(ctx context.Context, q policy.CustomerQuota, now mono.Time, customers []*customer.Customer,
) (all []policy.Balance, isComplete bool) {
	var reserved map[string]policy.Reserved
	isComplete = true
	if p := q.Config(); p.Scope == "strict" && p.Settle != "" {
		reserved, isComplete = k.reservations.inFleet(ctx, p, customers)
	}
	all = q.Balances(now, customers...)
	for i, c := range customers {
		all[i].Spent -= reserved[c.Name].Running
	}
	return all, isComplete
}

// isDue reports whether a customer's limit differs from that of its checkpoint. Of gateways whose files differ, the one with
// the highest limit has the last word, so that no call which it allows comes out of a top-up.
func (k *recorder) isDue(q policy.CustomerQuota, c *customer.Customer, now mono.Time) bool {
	credit, base := q.Credit(c, now)
	if c.Deleted || credit.Number == 0 || base == credit.Base {
		return false
	}
	written, _ := k.written.Load(wallet{c.Name, q.Config().Name})
	return base > credit.Base || written != base
}

// postponed returns the customers whose lower limit must wait, because a gateway could miss its checkpoint. A higher limit can't wait.
func (k *recorder) postponed(ctx context.Context, q policy.CustomerQuota, customers ...*customer.Customer) map[string]bool {
	return k.lost.inDoubt(ctx, q.Config(), loweredAmong(q, mono.Now(), customers)...)
}

// loweredAmong returns the names of the customers whose limit has been lowered.
func loweredAmong(q policy.CustomerQuota, now mono.Time, customers []*customer.Customer) (lowered []string) {
	for _, c := range customers {
		if _, base := q.Credit(c, now); base < formerLimit(q, c, now) {
			lowered = append(lowered, c.Name)
		}
	}
	return lowered
}

// formerLimit returns the limit of a customer's checkpoint. Without one, it is the highest limit of its recent plans.
func formerLimit(q policy.CustomerQuota, c *customer.Customer, now mono.Time) (highest int64) {
	if credit, _ := q.Credit(c, now); credit.Number > 0 {
		return credit.Base
	}
	for _, period := range customer.During(c.Periods(), now.Wall().Add(-awaitLostFor), now.Wall()) {
		earlier := *c
		earlier.Plan = period.Plan
		_, base := q.Credit(&earlier, now)
		highest = max(highest, base)
	}
	return highest
}

// nextCheckpoint returns a customer's checkpoint at a count, or the zero value if that is unknown.
func nextCheckpoint(q policy.CustomerQuota, c *customer.Customer, spent int64, now mono.Time) customer.Checkpoint {
	p := q.Config()
	credit, base := q.Credit(c, now)
	refusesNothing := !q.IsEnforcedFor(c, now) || p.Action == "tag"
	wasJustRaised := base > credit.Base && p.Settle == ""
	switch {
	case spent < 0:
		return customer.Checkpoint{}
	case refusesNothing, wasJustRaised:
		return credit.NextWithoutDebt(spent, base)
	}
	return credit.Next(spent, base)
}

// keepRaises replaces the checkpoints of raised limits by those of an earlier attempt. A higher limit applies at once, so the
// calls since then are covered.
func (k *recorder) keepRaises(due, earlier checkpoints) {
	if len(earlier) == 0 {
		return
	}
	quotas := k.allowances.quotas()
	for w, first := range earlier {
		q, exists := quotas[w.quota]
		if !exists || due[w].Number != first.Number || due[w].Base != first.Base {
			continue
		}
		if t, ok := latestTopUp(k.store.State(), w.customer, q, mono.Now()); ok && first.Base > t.Base {
			due[w] = first
		}
	}
}

// record commits checkpoints, and returns a warning unless all of them are known and the store takes them.
func (k *recorder) record(ctx context.Context, due checkpoints) (warnings []string) {
	_, err := k.write(ctx, due) // The next search finds those that were overtaken.
	names := map[string]bool{}
	for w, point := range due {
		if err != nil || point.Number == 0 {
			names[w.customer] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	if lost := awaited(k.late.fleet.View(nil).Members, time.Now()); err == nil && len(lost) > 0 {
		err = fmt.Errorf("weir cannot reach %s", some(lost))
	}
	return []string{fmt.Sprintf("the limits for %s changed, but weir cannot record their remaining top-up balance, "+
		"so the higher limit applies for now and the change will complete automatically: %v",
		some(slices.Sorted(maps.Keys(names))), cmp.Or(err, errUnreadableCount))}
}

func (k *recorder) warnings() []string {
	if last := k.lastWarnings.Load(); last != nil {
		return slices.Clone(*last)
	}
	return nil
}

// Record records the checkpoints that are due for one customer, so that a change has had its effect when its call returns.
// before is the customer as it was before the change, or nil.
func (k *recorder) Record(call *api.Call, name string, before *customer.Customer) (warnings []string) {
	c := k.allowances.directory.Customer(name)
	if c == nil || len(c.Credits) == 0 || call.Write.DryRun {
		return nil
	}
	for quota := range k.allowances.quotas() {
		k.written.Delete(wallet{name, quota})
	}
	ctx := call.Context()
	warnings = k.record(ctx, k.due(ctx, []*customer.Customer{c}))
	after := k.allowances.directory.Customer(name)
	if after != nil {
		warnings = append(warnings, doubtsOf(after, time.Now().Add(-maxCallTime))...)
	}
	if !sameCheckpoints(before, after) { // Another gateway or the search may have recorded it.
		k.spread(ctx)
	}
	return warnings
}

func sameCheckpoints(a, b *customer.Customer) bool {
	sameNumber := func(x, y customer.Credit) bool { return x.Number == y.Number }
	return a != nil && b != nil && slices.EqualFunc(a.Credits, b.Credits, sameNumber)
}

// write commits those checkpoints that no other has overtaken, and reports whether any was.
func (k *recorder) write(ctx context.Context, due checkpoints) (overtaken bool, err error) {
	for batch := range slices.Chunk(slices.Collect(maps.Keys(due)), checkpointsAtOnce) {
		var written []wallet
		next := func(w wallet, latest stored.TopUp) customer.Checkpoint {
			if due[w].Number != latest.Number+1 {
				overtaken = true
				return latest.Checkpoint
			}
			written = append(written, w)
			return due[w]
		}
		if err := k.update(ctx, batch, next); err != nil {
			return overtaken, err
		}
		for _, w := range written {
			k.written.Store(w, due[w].Base)
		}
	}
	return overtaken, nil
}

// update replaces the latest checkpoint of each wallet in one commit.
func (k *recorder) update(ctx context.Context, wallets []wallet, next func(wallet, stored.TopUp) customer.Checkpoint) error {
	defer k.follow()
	quotas := k.allowances.quotas()
	_, err := k.store.Change(ctx, k.commit(stored.CheckpointAction), func(state *control.State) (values, error) {
		changed := values{}
		for _, w := range wallets {
			q, exists := quotas[w.quota]
			if !exists {
				q, exists = k.allowances.quotaNamed(w.quota) // A reload may have renamed it meanwhile.
			}
			if !exists {
				continue
			}
			if t, ok := latestTopUp(state, w.customer, q, mono.Now()); ok {
				t.Checkpoint = next(w, t)
				changed[stored.TopUpKey(t.Customer, t.ID)] = t.Encode()
			}
		}
		return changed, nil
	})
	return err
}

// latestTopUp returns the top-up that holds the latest checkpoint of a quota's current period.
func latestTopUp(state *control.State, name string, q policy.CustomerQuota, now mono.Time) (latest stored.TopUp, ok bool) {
	for _, t := range stored.TopUpsOf(state, name) {
		if q.Applies(t.Credit(), now) && t.Number > latest.Number {
			latest = t
		}
	}
	return latest, latest.Number > 0
}
