package credit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/fleet"
)

// topUpHealth finds the reasons why stored top-ups may have no effect.
type topUpHealth struct {
	store      *control.Store
	allowances *allowances
	fleet      *fleet.Fleet
}

func hasTopUps(store *control.Store) bool {
	for range store.State().Entries(stored.TopUpPrefix) {
		return true
	}
	return false
}

// storedName returns the name under which a customer's next top-up counts at every gateway, even during a rolling rename.
// It prefers the name of the customer's earlier top-ups, which a gateway that is down may still have.
// A gateway that lacks the name reports that in its status.
func (h *topUpHealth) storedName(ctx context.Context, q policy.CustomerQuota, owner string) string {
	p := q.Config()
	if len(p.FormerNames) == 0 {
		return p.Name
	}
	names := q.Config().Names()
	if earlier, ok := latestTopUp(h.store.State(), owner, q, mono.Now()); ok {
		names = slices.Insert(names, 0, earlier.Policy)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var known [][]string
	for _, reply := range rpc.CallAll(ctx, h.fleet, reservedMethod, reservedQuery{Policy: p.Name, FormerNames: p.FormerNames}) {
		known = append(known, reply.Value.Names)
	}
	return cmp.Or(commonName(names, known), names[0])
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

// strayTopUps names the customers whose top-ups are for a quota that is missing.
func (h *topUpHealth) strayTopUps(policies []config.Policy) (warnings []string) {
	if !hasTopUps(h.store) {
		return nil
	}
	now := time.Now()
	idle := map[string][]string{} // The keys describe the quotas.
	for c := range h.allowances.directory.Billable() {
		for _, credit := range c.Credits {
			if c.Deleted || credit.Units == 0 || credit.EndedBy(now) {
				continue
			}
			if !hasQuotaFor(policies, credit) {
				quota := credit.Policy + " with window: " + credit.Window
				idle[quota] = append(idle[quota], c.Name)
			}
		}
	}
	for _, quota := range slices.Sorted(maps.Keys(idle)) {
		owners := slices.Compact(slices.Sorted(slices.Values(idle[quota])))
		warnings = append(warnings, fmt.Sprintf("this gateway has no quota %s, so it ignores the top-ups that %s bought for that quota; "+
			"they are still stored, and other top-ups are not affected: if the quota was renamed, list its old name under former_names "+
			"and reload every gateway; otherwise, restore the quota", quota, some(owners)))
	}
	return warnings
}

func hasQuotaFor(policies []config.Policy, c customer.Credit) bool {
	return slices.ContainsFunc(policies, func(p config.Policy) bool { return p.AnswersTo(c.Policy) && p.Window.Calendar == c.Window })
}
