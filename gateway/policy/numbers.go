package policy

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/limiter"
)

// This file finds the numbers that a policy has for a caller. The first of these applies:
//
//  1. an override whose condition holds
//  2. the customer's own limit
//  3. the limit of the caller's plan
//  4. the policy's own
//
// Top-ups add to all but an override. Numbers that name no burst keep that of the next in this list, unless they lower the limit.
//
// A share is taken of what the parent has for the same caller. Only an override may count apart: under the others a key has one
// bucket, and the numbers are an argument of each charge.

// Unlimited is the limit, the burst and the remainder that views show for a caller who is exempt.
const Unlimited = config.Unlimited

// Where a caller's numbers come from.
const (
	fromPolicy   = ""
	fromPlan     = "plan"
	fromCustomer = "customer"
)

// entitlement is what may give a caller other numbers. All parts may be nil.
type entitlement struct {
	plan    *plan
	own     []customer.Limit
	credits []customer.Credit
}

func (s *Set) entitlementOf(planName string, c *customer.Customer) (e entitlement) {
	if planName != "" {
		e.plan = s.plans[planName]
	}
	if c != nil {
		e.own = c.Limits
		e.credits = c.Credits
	}
	return e
}

// ownLimit returns the customer's limit for a policy, or nil if it has none or that has ended.
func (e entitlement) ownLimit(p *policy, now mono.Time) *customer.Limit {
	for i := range e.own {
		if l := &e.own[i]; p.AnswersTo(l.Policy) && (l.Until.IsZero() || now.Wall().Before(l.Until)) {
			return l
		}
	}
	return nil
}

// credit returns the sum of the customer's top-ups for a policy's current period.
func (e entitlement) credit(p *policy, now mono.Time) (sum customer.Credit) {
	for i := range e.credits {
		if c := &e.credits[i]; p.isToppedUpBy(c, now) {
			sum = sum.Plus(*c)
		}
	}
	return sum
}

// hasTopUps reports whether the customer has a top-up for a policy's current period.
func (e entitlement) hasTopUps(p *policy, now mono.Time) bool {
	for i := range e.credits {
		if p.isToppedUpBy(&e.credits[i], now) {
			return true
		}
	}
	return false
}

// isToppedUpBy reports whether a credit is for p's current period. After a change of time zone, it moves with its count.
func (p *policy) isToppedUpBy(c *customer.Credit, now mono.Time) bool {
	if c.Window != p.Window.Calendar || !p.AnswersTo(c.Policy) || c.EndedBy(now.Wall().Add(-customer.MaxZoneShift)) {
		return false
	}
	if c.Until.IsZero() {
		return true
	}
	calendar := p.table[0].spec.Calendar
	start, end := calendar.Around(now.Wall())
	return end.Equal(c.Until) || c.Until.After(start) && end.Equal(calendar.NearestEnd(c.Until))
}

// numbers returns what a variant of a policy's table has for this caller.
func (e entitlement) numbers(v *variant, now mono.Time) (n config.Numbers, from string) {
	n, from = e.agreed(v, now)
	if len(e.credits) == 0 || v.row > 0 || n.Limit == config.Unlimited {
		return n, from
	}
	if credit := e.credit(v.policy, now); credit.Beyond() > 0 {
		n.Limit = credit.Raise(max(n.Limit, 0))
		if credit.Base == customer.MaxLimit {
			n.Limit = config.Unlimited
		}
		n.Burst = n.Limit
	}
	return n, from
}

// agreed is numbers without the top-ups of v's policy.
func (e entitlement) agreed(v *variant, now mono.Time) (n config.Numbers, from string) {
	p := v.policy
	if v.row > 0 {
		return e.overridden(v, now)
	}
	l := e.ownLimit(p, now)
	if l == nil {
		return e.planned(v, now)
	}
	n = config.Numbers{Limit: cmp.Or(l.Limit, config.ZeroLimit), Burst: l.Burst}
	if !p.NeedsBurst(n) {
		return p.Replaced(n), fromCustomer
	}
	without, _ := e.planned(v, now)
	return p.Replaced(n).KeepingBurst(without), fromCustomer
}

// planned is agreed for a variant without an override, and ignores the customer's own limit for v's policy.
func (e entitlement) planned(v *variant, now mono.Time) (n config.Numbers, from string) {
	p := v.policy
	isPlanned := false
	if e.plan != nil {
		n, isPlanned = e.plan.limits[p.Name]
	}
	if !isPlanned {
		return e.configured(v, now)
	}
	if !p.NeedsBurst(n) {
		return p.Replaced(n), fromPlan
	}
	without, _ := e.configured(v, now)
	return p.Replaced(n).KeepingBurst(without), fromPlan
}

// overridden is agreed for a variant of an override.
func (e entitlement) overridden(v *variant, now mono.Time) (n config.Numbers, from string) {
	n, from = e.configured(v, now)
	for _, replaced := range v.replaces {
		without, _ := e.agreed(replaced, now)
		n = n.KeepingBurst(without)
	}
	return n, from
}

// configured returns the numbers that are written for v's row, with shares taken of what the parent has for this caller.
func (e entitlement) configured(v *variant, now mono.Time) (n config.Numbers, from string) {
	if v.base != nil {
		if parent, from := e.numbers(v.base, now); from != fromPolicy || parent != v.base.declared {
			return v.policy.Numbers(v.row-1, parent), from
		}
	}
	return v.written, fromPolicy
}

// lowestLimit returns the lowest number of units that v has for itself or under a plan, and at least 1.
func (s *Set) lowestLimit(v *variant, now mono.Time) int64 {
	lowest := max(v.Limit, 1)
	for _, p := range s.plans {
		if n, _ := (entitlement{plan: p}).numbers(v, now); n.Limit > 0 {
			lowest = min(lowest, n.Limit)
		}
	}
	return lowest
}

// entitle gives the uses the numbers of r's caller.
func (s *Set) entitle(uses []use, r *request.Request) {
	e := s.entitlementOf(r.Caller.Plan, r.Caller.Customer)
	if e.plan == nil && len(e.own)+len(e.credits) == 0 {
		return
	}
	for i := range uses {
		uses[i].v = s.variantFor(uses[i].v, e, r.Start)
		uses[i].toppedUp = e.hasTopUps(uses[i].p, r.Start)
	}
}

// variantFor returns a variant of a policy's table with a caller's numbers. It keeps v's mode.
func (s *Set) variantFor(v *variant, e entitlement, now mono.Time) *variant {
	n, _ := e.numbers(v, now)
	if n == v.declared {
		return v
	}
	return s.copies.get(v.listed, n).inMode(v.shadow)
}

// forCaller is variantFor for a caller that is known by name. The directory says which plan a customer has by now.
func (s *Set) forCaller(v *variant, c quota.Caller) *variant {
	var known *customer.Customer
	if c.Customer != "" && s.registry.Customers != nil {
		known = s.registry.Customers.Customer(c.Customer)
	}
	if known != nil {
		c.Plan = known.Plan
	}
	return s.variantFor(v.listed.inMode(v.shadow), s.entitlementOf(c.Plan, known), mono.Now())
}

// callerOf returns the caller that was seen last, or else the customer that a key's values name. values may be nil.
func (s *Set) callerOf(p *policy, values []string, last quota.Caller) quota.Caller {
	if i := slices.Index(p.dims, s.customerDim); i >= 0 && i < len(values) && last == (quota.Caller{}) {
		return quota.Caller{Customer: values[i]}
	}
	return last
}

// setNumbers gives v numbers that are an argument of each charge. v.spec must have the policy's algorithm and window.
func (v *variant) setNumbers(n config.Numbers) {
	v.declared = n
	v.exempt = n.Limit == config.Unlimited
	v.setMode(v.shadow)
	v.uncounted = n.Limit == config.ZeroLimit || v.exempt && !v.policy.Counts()
	switch {
	case n.Limit == config.ZeroLimit:
		v.Numbers = config.Numbers{}
		v.tier = limiter.NewTier(v.spec, 0, 0)
		v.spec.Rate.N, v.spec.Rate.Burst = 1, 1 // a valid spec, which nothing is charged by
	case v.exempt:
		v.Numbers = n
		v.tier = limiter.NewTier(v.spec, math.MaxInt64, math.MaxInt64)
		v.spec.Rate = v.tier.Rate()
	default:
		v.tier = limiter.NewTier(v.spec, n.Limit, n.Burst)
		v.spec.Rate = v.tier.Rate()
		v.Numbers = config.Numbers{Limit: v.spec.Rate.N, Burst: v.spec.Rate.Burst}
	}
}

// withNumbers returns a copy of v with other numbers, which counts in the same buckets.
func (v *variant) withNumbers(n config.Numbers) *variant {
	c := *v
	c.setNumbers(n)
	c.describe()
	if v.strict != nil && !c.uncounted {
		var err error
		if c.strict, err = v.strict.With(c.spec); err != nil { // a rate too fine for Redis keeps the policy's numbers
			c = *v
			c.declared = n
		}
	}
	c.pair()
	return &c
}

// inStore reports whether the store of strict policies decides about v.
func (v *variant) inStore() bool { return v.strict != nil && !v.uncounted }

// peek is the decision of v's limiter for n units.
func (v *variant) peek(k limiter.Key, n int64, now mono.Time) limiter.Decision {
	return v.limiter.PeekUnder(v.tier, k, n, now)
}

// shown returns what views show as the remainder of a bucket that has so many units left.
func (v *variant) shown(left int64) int64 {
	switch {
	case v.exempt:
		return Unlimited
	case v.Limit == 0:
		return 0
	}
	return left
}

const (
	firstCopySlots = 1 << 10
	maxCopySlots   = 1 << 18
	copyWays       = 8 // slots in which a copy may be
	keepCopies     = time.Hour
)

// copies caches variants with other numbers, so that a request allocates none. Copies hold no counts, so any may be dropped.
// It grows with the numbers that are in use. The zero value is empty.
type copies struct {
	slots   atomic.Pointer[[]atomic.Pointer[variant]]
	cleared mono.Time // only tick uses it
}

func (c *copies) get(v *variant, n config.Numbers) *variant {
	slots := c.slots.Load()
	if slots == nil {
		slots = c.replace(nil, firstCopySlots)
	}
	const spread = 0x9e3779b97f4a7c15
	hash := ((v.share^uint64(n.Limit))*spread ^ uint64(n.Burst)) * spread
	set, _ := bits.Mul64(hash, uint64(len(*slots)/copyWays))
	ways := (*slots)[set*copyWays:][:copyWays]
	for i := range ways {
		known := ways[i].Load()
		if known == nil {
			known = v.withNumbers(n)
			ways[i].Store(known)
		}
		if known.listed == v && known.declared == n {
			return known
		}
	}
	if len(*slots) < maxCopySlots {
		c.replace(slots, 16*len(*slots))
	}
	fresh := v.withNumbers(n)
	ways[rand.N(copyWays)].Store(fresh)
	return fresh
}

// replace returns empty slots. They take the place of old, unless another request was first.
func (c *copies) replace(old *[]atomic.Pointer[variant], size int) *[]atomic.Pointer[variant] {
	slots := make([]atomic.Pointer[variant], size)
	c.slots.CompareAndSwap(old, &slots)
	return &slots
}

// tick empties the cache now and then, or it would keep every limit that a customer ever had.
func (c *copies) tick(now mono.Time) {
	if now.Sub(c.cleared) >= keepCopies {
		c.cleared = now
		c.slots.Store(nil)
	}
}
