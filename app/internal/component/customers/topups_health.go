package customers

import (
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
	"weir/internal/rpc"
)

const findOlderEvery = 5 * time.Second

// topUpHealth finds the reasons why stored top-ups may have no effect.
type topUpHealth struct {
	store     *control.Store
	directory *customer.Directory
	fleet     *fleet.Fleet
	older     atomic.Pointer[[]string] // These gateways ignore top-ups.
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
		if isOlder(reply.Err) {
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

// idleTopUps names the customers whose top-ups are for a quota that is not among the policies.
func (h *topUpHealth) idleTopUps(policies []config.Policy) (warnings []string) {
	if !hasTopUps(h.store) {
		return nil
	}
	now := time.Now()
	names := map[string][]string{} // The keys describe the quotas.
	for c := range h.directory.Billable() {
		for _, credit := range c.Credits {
			isActive := !c.Deleted && credit.Units > 0 && !credit.EndedBy(now)
			if isActive && !hasQuotaFor(policies, credit) {
				quota := credit.Policy + " with window: " + credit.Window
				names[quota] = append(names[quota], c.Name)
			}
		}
	}
	for _, quota := range slices.Sorted(maps.Keys(names)) {
		slices.Sort(names[quota])
		warnings = append(warnings, fmt.Sprintf("there is no quota %s, so the top-ups of %s have no effect: restore the quota, "+
			"list its old name under former_names, or run weir customers cancel-top-up", quota, some(names[quota])))
	}
	return warnings
}

// misalignedTopUps names the customers whose top-ups don't end with their quota's period, because its time zone has changed.
func misalignedTopUps(customers []*customer.Customer, quotas map[string]policy.CustomerQuota, now time.Time) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(quotas)) {
		q := quotas[name]
		end := q.End(now)
		isMisaligned := func(c customer.Credit) bool {
			return isFor(q.Config(), c) && c.Units > 0 && !c.EndedBy(now) && !c.Until.Equal(end)
		}
		var owners []string
		for _, c := range customers {
			if !c.Deleted && slices.ContainsFunc(c.Credits, isMisaligned) {
				owners = append(owners, c.Name)
			}
		}
		if len(owners) > 0 {
			slices.Sort(owners)
			warnings = append(warnings, fmt.Sprintf("the timezone of %s has changed, so the top-ups of %s will end too early or "+
				"count again in the next period: restore the timezone until they have ended", name, some(owners)))
		}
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
