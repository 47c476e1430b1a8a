package policy

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/limiter/escrow"
)

// CustomerQuota reads a quota that has one count for each customer. It spends nothing.
type CustomerQuota struct {
	set         *Set
	policy      *policy
	defaultPlan string
}

// Balance is a customer's standing in the current period of a quota.
type Balance struct {
	Limit      int64 // It includes the top-ups, and may be Unlimited.
	Credit     customer.Credit
	Overridden bool // An override sets the limit, so top-ups don't apply.

	// Spent may exceed Limit, and is -1 if Redis did not answer. It leaves out what settle may still refund, except with
	// scope: strict. There, subtract what Reserved returns at each gateway.
	Spent int64

	Charged int64 // This is Spent with the estimates of running requests, in any scope.
}

// CustomerQuotas returns the quotas of s whose only dimension is the customer, by name.
func CustomerQuotas(s *Set) map[string]CustomerQuota {
	all := map[string]CustomerQuota{}
	for _, p := range s.policies {
		if p.Algorithm == "quota" && slices.Equal(p.dims, []int{s.customerDim}) {
			all[p.Name] = CustomerQuota{s, p, s.defaultPlanOf(p)}
		}
	}
	return all
}

// Config returns the quota's configuration, which the caller must not change.
func (q CustomerQuota) Config() *config.Policy { return q.policy.Policy }

// Currency returns the currency whose millionths the quota counts for a customer, or "" if its unit is another.
func (q CustomerQuota) Currency(c *customer.Customer) string {
	if !q.policy.readsPrice || c == nil {
		return ""
	}
	return q.set.pricer.currency(q.policy.Policy, cmp.Or(c.Plan, q.set.defaultPlanOf(q.policy)))
}

// End returns the end of the period around now, by the quota's time zone. It is zero if the quota never renews.
func (q CustomerQuota) End(now time.Time) time.Time {
	if !q.policy.Window.Renews() {
		return time.Time{}
	}
	_, end := q.policy.table[0].spec.Calendar.Around(now)
	return end.UTC()
}

// EndOf returns when a credit ends by the quota's present time zone. It is zero if the credit never ends.
func (q CustomerQuota) EndOf(c customer.Credit) time.Time {
	if c.Until.IsZero() || c.Window != q.policy.Window.Calendar {
		return c.Until
	}
	return q.policy.table[0].spec.Calendar.NearestEnd(c.Until).UTC()
}

// Applies reports whether a credit is for the quota's current period.
func (q CustomerQuota) Applies(c customer.Credit, now mono.Time) bool {
	return q.policy.isToppedUpBy(&c, now)
}

// Reserved sums up the requests of a customer that may still correct their costs.
type Reserved = cost.Reserved

// Reserved describes a customer's requests at this gateway.
func (q CustomerQuota) Reserved(name string) Reserved {
	var sum Reserved
	for _, policy := range append([]string{q.policy.Name}, q.policy.FormerNames...) {
		sum = sum.Plus(q.set.registry.reservations.Of(cost.Account{Policy: policy, Customer: name}))
	}
	return sum
}

// LateEstimates returns the estimates of the running requests whose customer's limit has been lowered since they began.
func LateEstimates(s *Set, now mono.Time) (all []customer.LateCost) {
	for _, r := range s.registry.reservations.Running() {
		if late, ok := s.lateCost(r, s.registry.Customers.Customer(r.Customer), now); ok {
			all = append(all, late)
		}
	}
	return all
}

// Estimates adds up the estimates of this gateway's running requests by customer, except those that LateEstimates returns.
// Base is the highest limit under which one of them began. The result is empty if the quota counts messages.
func (q CustomerQuota) Estimates(now mono.Time) map[string]customer.LateCost {
	if q.policy.settle == nil || q.policy.countsMessages() {
		return nil
	}
	g := q.set.registry
	sums := map[string]customer.LateCost{}
	for _, r := range g.reservations.Running() {
		if _, isLate := q.set.lateCost(r, g.Customers.Customer(r.Customer), now); !isLate && q.policy.AnswersTo(r.Policy) {
			sum := sums[r.Customer]
			sum.Units += min(r.Units, customer.MaxLimit)
			sum.Base = max(sum.Base, r.Base)
			sums[r.Customer] = sum
		}
	}
	return sums
}

// Balances returns a balance for each customer.
func (q CustomerQuota) Balances(now mono.Time, customers ...*customer.Customer) []Balance {
	s, p := q.set, q.policy
	balances := make([]Balance, len(customers))
	var inStore []use
	var storeAt []int // These are indexes of balances.
	for i, c := range customers {
		listed := q.variantOf(c, now)
		e := s.entitlementOf(q.planOf(c), c)
		total, _ := e.numbers(listed, now)
		balances[i] = Balance{Limit: unitsOf(total), Overridden: listed.row > 0, Spent: -1, Charged: -1}
		if listed.row == 0 {
			balances[i].Credit = e.credit(p, now)
		}
		key := p.hash([]string{c.Name})
		if listed.strict != nil {
			widest := s.copies.get(listed, config.Numbers{Limit: customer.MaxLimit, Burst: customer.MaxLimit})
			inStore = append(inStore, use{v: widest, key: key})
			storeAt = append(storeAt, i)
		} else if listed.counter != nil {
			listed.recall(framed([]string{c.Name}), key, now)
			period := listed.limiter.Period(now)
			period.Key = escrow.Key(key)
			balances[i].Spent = listed.counter.Settled(&period)
			balances[i].Charged = listed.counter.Used(&period)
		}
	}
	for i, d := range s.peekStore(inStore) {
		balances[storeAt[i]].Spent = inStore[i].v.Limit - d.Left
		balances[storeAt[i]].Charged = balances[storeAt[i]].Spent
	}
	return balances
}

// Credit returns a customer's top-ups for the current period, and its limit without them as a checkpoint has it. It reads no count.
func (q CustomerQuota) Credit(c *customer.Customer, now mono.Time) (credit customer.Credit, base int64) {
	e := q.set.entitlementOf(q.planOf(c), c)
	credit = e.credit(q.policy, now)
	listed := q.variantOf(c, now)
	if listed.count != q.policy.table[0].count { // The override has its own count, so that of the top-ups stands still.
		return credit, credit.Base
	}
	n, _ := e.agreed(listed, now)
	if n.Limit == config.Unlimited {
		return credit, customer.MaxLimit
	}
	return credit, min(unitsOf(n), customer.MaxLimit)
}

// Sync waits until the other gateways have reported what they have spent, for at most cluster.max_wait.
func (q CustomerQuota) Sync() {
	if q.policy.Scope == "cluster" {
		q.set.syncCounts()
	}
}

// Flush waits until Redis has this gateway's corrections, or ctx ends.
func (q CustomerQuota) Flush(ctx context.Context) {
	if q.policy.Scope == "strict" && q.set.store != nil {
		q.set.store.Flush(ctx)
	}
}

// Counts reports whether ref is the count from which a customer's top-ups are spent.
func (q CustomerQuota) Counts(name string, ref KeyRef) bool {
	p := q.policy
	isOwn := ref.Policy == p.Name && ref.Count == p.table[0].count
	isFormer := slices.Contains(p.FormerNames, ref.Policy) // A gateway that lacks the rename has found it.
	return (isOwn || isFormer) && ref.Hash == p.hash([]string{name})
}

// planOf returns the plan under which a customer's requests are counted.
func (q CustomerQuota) planOf(c *customer.Customer) string { return cmp.Or(c.Plan, q.defaultPlan) }

// defaultPlanOf returns that default_plan of a policy's routes which allows the least. It may be "".
func (s *Set) defaultPlanOf(p *policy) (plan string) {
	lowest := uint64(math.MaxUint64) // So is Unlimited.
	for i := range s.conf.Routes {
		r := &s.conf.Routes[i]
		hasCustomers := r.Auth != nil || s.rules.TrustsCustomer()
		if !hasCustomers || r.Usage || len(p.Routes) > 0 && !slices.Contains(p.Routes, r.Name) {
			continue
		}
		var name string
		if r.Auth != nil {
			name = r.Auth.DefaultPlan
		}
		if limit := uint64(PlanLimit(s, p.Name, name)); limit <= lowest {
			plan, lowest = name, limit
		}
	}
	return plan
}

// variantOf returns the row of the policy's table that applies to all of a customer's requests.
func (q CustomerQuota) variantOf(c *customer.Customer, now mono.Time) *variant {
	s, p := q.set, q.policy
	if len(p.table) == 1 {
		return p.table[0]
	}
	r := request.Blank(s.rules, "GET", now)
	r.Caller = request.Caller{Name: c.Name, Customer: c, Plan: q.planOf(c)}
	return p.table[s.pickByKey(p, r, s.callerDims(), 0)]
}

// MayEnforce reports whether the quota is enforced for some requests.
func (q CustomerQuota) MayEnforce() bool { return !q.policy.off && !q.policy.shadow }

// IsEnforcedFor reports whether the quota is enforced for a customer. It ignores the overrides that depend on the request.
func (q CustomerQuota) IsEnforcedFor(c *customer.Customer, now mono.Time) bool {
	p := q.policy
	if p.modes == nil {
		return q.MayEnforce()
	}
	r := request.Blank(q.set.rules, "GET", now)
	r.Caller = request.Caller{Name: c.Name, Customer: c, Plan: q.planOf(c)}
	return !p.inShadowByKey(r, q.set.callerDims())
}

// PlanLimit returns the limit that a policy of s has under a plan. It may be Unlimited, and is 0 if there is no such policy.
func PlanLimit(s *Set, policy, plan string) int64 {
	p := s.byName[policy]
	if p == nil || len(p.table) == 0 {
		return 0
	}
	n, _ := s.entitlementOf(plan, nil).numbers(p.table[0], mono.Now())
	return unitsOf(n)
}

func unitsOf(n config.Numbers) int64 {
	if n.Limit == config.ZeroLimit {
		return 0
	}
	return n.Limit
}
