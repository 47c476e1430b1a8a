package credit

import (
	"context"
	"maps"
	"math"
	"slices"

	"weir/gateway/policy"
	"weir/internal/app/customers"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/customer"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
)

// readAtOnce bounds the balances that are read together.
const readAtOnce = 100

// threshold is a quota.threshold event.
type threshold struct {
	customers.Notice
	tentative bool // A late cost may be about to raise the limit, so the event is due only if the next search finds it too.
}

// thresholdFinder derives the events from the customers' counts, so every gateway finds the same ones under the same IDs, also
// after a restart. It is not safe for concurrent use.
type thresholdFinder struct {
	store        *control.Store
	allowances   *allowances
	lost         *lostGateways
	reservations *reservations

	unconfirmed map[string]bool // These are the IDs of the tentative events that the last search found.
}

// Thresholds returns the events that no gateway has sent.
func (f *thresholdFinder) Thresholds(ctx context.Context, list func() []*customer.Customer) []customers.Notice {
	if len(f.allowances.conf().Events.QuotaThresholds) == 0 {
		return nil
	}
	var found []threshold
	all := list()
	quotas := f.allowances.quotas()
	for _, name := range slices.Sorted(maps.Keys(quotas)) {
		if q := quotas[name]; q.MayEnforce() && !f.lost.mayCorrect(q.Config()) {
			found = append(found, f.crossedThresholds(ctx, q, all)...)
		}
	}
	return f.confirmed(found)
}

// confirmed leaves out the tentative events that are found for the first time.
func (f *thresholdFinder) confirmed(found []threshold) (due []customers.Notice) {
	earlier := f.unconfirmed
	f.unconfirmed = map[string]bool{}
	for _, n := range found {
		if n.tentative {
			f.unconfirmed[n.Event.ID] = true
		}
		if !n.tentative || earlier[n.Event.ID] {
			due = append(due, n.Notice)
		}
	}
	return due
}

// crossedThresholds returns the unsent events of one quota.
func (f *thresholdFinder) crossedThresholds(ctx context.Context, q policy.CustomerQuota, owners []*customer.Customer) (all []threshold) {
	p := q.Config()
	shares := slices.Compact(slices.Sorted(slices.Values(f.allowances.conf().Events.QuotaThresholds)))
	for batch := range slices.Chunk(owners, readAtOnce) {
		now := mono.Now()
		end := q.End(now.Wall())
		resets := resetLog{state: f.store.State(), policy: p, end: end} // It must not be newer than the balances.
		balances := q.Balances(now, batch...)
		if !slices.ContainsFunc(balances, func(b policy.Balance) bool { return b.Spent >= 0 }) || ctx.Err() != nil {
			break // Redis is down, and each further batch would wait for it.
		}
		find := func(reserved map[string]policy.Reserved) (found []threshold) {
			for i, c := range batch {
				if q.IsEnforcedFor(c, now) {
					found = append(found, f.thresholdsOf(c, balances[i], reserved[c.Name], resets, shares)...)
				}
			}
			return found
		}
		found := find(nil)
		if len(found) > 0 && p.Scope == "strict" && p.Settle != "" {
			reserved, isComplete := f.reservations.inFleet(ctx, p, batch)
			if !isComplete {
				break
			}
			found = find(reserved)
		}
		all = append(all, found...)
	}
	var tentative []string
	for _, n := range all {
		if n.tentative {
			tentative = append(tentative, n.Event.Subject)
		}
	}
	inDoubt := f.lost.inDoubt(ctx, p, tentative...)
	return slices.DeleteFunc(all, func(n threshold) bool { return inDoubt[n.Event.Subject] })
}

// thresholdsOf returns the unsent events of one balance. A threshold must be reached even without the estimates of requests that
// have just ended. The event's numbers don't subtract those, because Redis has almost always replaced them with the final costs.
func (f *thresholdFinder) thresholdsOf(c *customer.Customer, b policy.Balance, reserved policy.Reserved, resets resetLog,
	shares []config.Percent,
) (all []threshold) {
	p, end := resets.policy, resets.end
	b.Spent -= reserved.Running
	atLeast := b
	atLeast.Spent -= reserved.Ended
	limit := b.Limit
	if b.Credit.Covered > b.Credit.Base { // Late costs still change what is covered.
		limit = b.Credit.Base + b.Credit.Added()
	}
	for _, share := range shares {
		if !hasUsed(atLeast, share) {
			break
		}
		resetCount := resets.total(c.Name)
		under := func(name string) customers.Notice {
			return customers.NewNotice(event.QuotaThreshold, c.Name, name, end.Unix(), limit, b.Credit.LoweredAt, b.Credit.Canceled, resetCount, share)
		}
		n := threshold{Notice: under(p.Name)}
		for _, name := range p.FormerNames {
			n.FormerKeys = append(n.FormerKeys, under(name).Key())
		}
		if n.IsSentIn(f.store.State()) {
			continue
		}
		n.Until = end
		n.tentative = p.Settle != "" && b.Credit.LoweredAt > 0
		n.Local = p.Scope == "local"
		n.Data = events.Data{
			"customer":  c.Name,
			"plan":      c.Plan,
			"policy":    p.Name,
			"percent":   math.Round(float64(share)*1e11) / 1e9,
			"limit":     b.Limit,
			"used":      b.Spent,
			"remaining": max(0, b.Limit-b.Spent),
		}
		if !end.IsZero() {
			n.Data["resets"] = end
		}
		all = append(all, n)
	}
	return all
}

// hasUsed reports whether a customer has used a share of its quota. With top-ups, that is a share of what it had left at the checkpoint.
// A share of all that it ever bought would soon be reached right after each payment.
func hasUsed(b policy.Balance, share config.Percent) bool {
	const rounding = 1e-15
	if b.Limit <= 0 {
		return false
	}
	before := min(b.Credit.Spent, b.Limit-1)
	return float64(b.Spent-before)/float64(b.Limit-before) >= float64(share)-rounding
}
