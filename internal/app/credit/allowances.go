package credit

import (
	"fmt"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/customer"
)

// allowances works out what the active quotas allow a customer, and what a top-up does to that. It writes nothing.
type allowances struct {
	gateway   *gateway.Gateway
	directory *customer.Directory
}

func (a *allowances) conf() *config.Config { return a.gateway.Snapshot().Conf }

// quotas returns the policies that can be topped up, by name.
func (a *allowances) quotas() map[string]policy.CustomerQuota {
	return policy.CustomerQuotas(a.gateway.Snapshot().Policies)
}

// quotaNamed returns the quota that has or had one of the names. It prefers the earlier ones.
func (a *allowances) quotaNamed(names ...string) (policy.CustomerQuota, bool) {
	quotas := a.quotas()
	for _, name := range names {
		for _, q := range quotas {
			if q.Config().AnswersTo(name) {
				return q, true
			}
		}
	}
	return policy.CustomerQuota{}, false
}

// scopeWarnings warns of a quota whose top-ups every gateway grants in full.
func (a *allowances) scopeWarnings(p *config.Policy) []string {
	if p.Scope == "local" && a.conf().Cluster.Enabled {
		return []string{p.Name + " has local scope, so the customer gets these units on every gateway; set the policy's `scope` to `cluster`"}
	}
	return nil
}

// owed returns the units that a customer with top-ups has spent beyond its limit and its top-ups.
func owed(b policy.Balance) int64 {
	b.Credit.Checkpoint = b.Credit.Next(b.Spent, b.Credit.Base)
	return b.Credit.Owed()
}

// overdrawn returns the units that the next top-up must pay off. It is 0 before the first top-up, which forgives all that. It is
// also 0 while the count is unknown, or may include costs that a former limit covers.
func overdrawn(b policy.Balance) int64 {
	if b.Credit.Number == 0 || b.Spent < 0 || b.Credit.AwaitsLateCosts() {
		return 0
	}
	return owed(b)
}

// debtWarnings says how many units a customer has spent beyond its limit and its top-ups.
func debtWarnings(b policy.Balance) []string {
	if units := owed(b); units > 0 {
		return []string{fmt.Sprintf("the customer is now overdrawn by %d units, "+
			"which will be deducted from its next top-up", units)}
	}
	return nil
}
