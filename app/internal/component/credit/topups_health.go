package credit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/control"
	"weir/fleet"
	"weir/gateway/policy"
	"weir/internal/backoff"
	"weir/internal/customer"
	"weir/internal/customer/stored"
	"weir/internal/mono"
	"weir/internal/rpc"
)

const findOlderEvery = 5 * time.Second

// topUpHealth finds the reasons why stored top-ups may have no effect.
type topUpHealth struct {
	store      *control.Store
	allowances *allowances
	fleet      *fleet.Fleet
	older      atomic.Pointer[[]string] // These gateways ignore top-ups.
}

func hasTopUps(store *control.Store) bool {
	for range store.State().Entries(stored.TopUpPrefix) {
		return true
	}
	return false
}

// findOlder notes the gateways whose release has no top-ups. They are those that lack reservedMethod.
func (h *topUpHealth) findOlder(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var names []string
	for _, reply := range rpc.CallAll(ctx, h.fleet, reservedMethod, reservedQuery{}) {
		if fleet.IsOlder(reply.Err) {
			names = append(names, reply.Node)
		}
	}
	h.older.Store(&names)
}

// watchOlder keeps olderWarnings up to date until ctx ends.
func (h *topUpHealth) watchOlder(ctx context.Context) {
	for backoff.Sleep(ctx, findOlderEvery) {
		if hasTopUps(h.store) {
			h.findOlder(ctx)
		}
	}
}

func (h *topUpHealth) olderWarnings() []string {
	names := h.older.Load()
	if names == nil || len(*names) == 0 || !hasTopUps(h.store) {
		return nil
	}
	return []string{"gateways running an older release ignore top-ups and may refuse customers who have paid: upgrade " + some(*names)}
}

// storedName returns the name under which a customer's next top-up counts at every gateway, even during a rolling rename.
// It prefers the name of the customer's earlier top-ups, which a gateway that is down may still have.
func (h *topUpHealth) storedName(ctx context.Context, q policy.CustomerQuota, owner string) (name string, warnings []string) {
	p := q.Config()
	if len(p.FormerNames) == 0 {
		return p.Name, nil
	}
	names := q.Config().Names()
	if earlier, ok := latestTopUp(h.store.State(), owner, q, mono.Now()); ok {
		names = slices.Insert(names, 0, earlier.Policy)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	replies := rpc.CallAll(ctx, h.fleet, reservedMethod, reservedQuery{Policy: p.Name, FormerNames: p.FormerNames})
	var known [][]string
	for _, reply := range replies {
		known = append(known, reply.Value.Names)
	}
	name = cmp.Or(commonName(names, known), names[0])

	var doubtful []string
	for _, reply := range replies {
		mayLackRename := reply.Err != nil && !fleet.IsOlder(reply.Err) && name == p.Name
		if mayLackRename || reply.Value.Names != nil && !slices.Contains(reply.Value.Names, name) {
			doubtful = append(doubtful, reply.Node)
		}
	}
	if len(doubtful) > 0 {
		warnings = append(warnings, fmt.Sprintf("the top-up is stored, but %s did not confirm the quota's name, %s: "+
			"the top-up counts at each gateway that has loaded that name", some(doubtful), name))
	}
	return name, warnings
}

// commonName returns the first of the names that all gateways know, or "". It ignores the gateways that know none.
func commonName(names []string, known [][]string) string {
	for _, name := range names {
		lacksName := func(ofGateway []string) bool { return len(ofGateway) > 0 && !slices.Contains(ofGateway, name) }
		if !slices.ContainsFunc(known, lacksName) {
			return name
		}
	}
	return ""
}

// strayTopUps names the customers whose top-ups don't fit the policies. Either their quota is missing, or a change of its time
// zone has moved them out of the current period. That happens if only one of the two zones has begun a new period.
func (h *topUpHealth) strayTopUps(policies []config.Policy) (warnings []string) {
	if !hasTopUps(h.store) {
		return nil
	}
	quotas := h.allowances.quotas()
	now := time.Now()
	idle := map[string][]string{}       // The keys describe the quotas.
	misaligned := map[string][]string{} // The keys are the quotas' names.
	for c := range h.allowances.directory.Billable() {
		for _, credit := range c.Credits {
			if c.Deleted || credit.Units == 0 || credit.EndedBy(now) {
				continue
			}
			if !hasQuotaFor(policies, credit) {
				quota := credit.Policy + " with window: " + credit.Window
				idle[quota] = append(idle[quota], c.Name)
			}
			for name, q := range quotas {
				if isFor(q.Config(), credit) && !q.EndOf(credit).Equal(q.End(now)) {
					misaligned[name] = append(misaligned[name], c.Name)
				}
			}
		}
	}
	owners := func(names []string) string { return some(slices.Compact(slices.Sorted(slices.Values(names)))) }
	for _, quota := range slices.Sorted(maps.Keys(idle)) {
		warnings = append(warnings, fmt.Sprintf("this gateway has no quota %s, so it ignores the top-ups that %s bought for that quota; "+
			"they are still stored, and other top-ups are not affected: if the quota was renamed, list its old name under former_names "+
			"and reload every gateway; otherwise, restore the quota", quota, owners(idle[quota])))
	}
	for _, quota := range slices.Sorted(maps.Keys(misaligned)) {
		warnings = append(warnings, fmt.Sprintf("the timezone of %s has changed, so some top-ups of %s are not for its current period: "+
			"if the period has just ended in the new timezone, they have ended with it; to use them now, restore the timezone", quota, owners(misaligned[quota])))
	}
	return warnings
}

func hasQuotaFor(policies []config.Policy, c customer.Credit) bool {
	for i := range policies {
		if isFor(&policies[i], c) {
			return true
		}
	}
	return false
}

func isFor(p *config.Policy, c customer.Credit) bool {
	return p.AnswersTo(c.Policy) && p.Window.Calendar == c.Window
}
