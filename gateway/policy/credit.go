package policy

import (
	"slices"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/internal/base/mono"
	"weir/internal/customer"
)

// reportEstimates is for the estimates that become final because nothing has corrected them.
func (b *Bill) reportEstimates(now mono.Time) {
	for i := range b.uses {
		if u := &b.uses[i]; u.isEstimate() {
			u.reportCost(b.set.registry, b.req, now)
		}
	}
}

// reportCharges is for the costs that no response corrects.
func (b *Bill) reportCharges(r *request.Request, now mono.Time) {
	if c := r.Caller.Customer; c == nil || len(c.Credits) == 0 {
		return
	}
	for i := range b.uses {
		if u := &b.uses[i]; u.p.settle == nil || !b.correctable {
			u.reportCost(b.set.registry, r, now)
		}
	}
}

// reportRefunds takes back the costs that have been reported.
func (b *Bill) reportRefunds(now mono.Time) {
	for _, u := range b.uses { // u is a copy, so the bill keeps its units.
		if u.reported {
			u.n = -u.n
			u.reportCost(b.set.registry, b.req, now)
		}
	}
}

func (u use) isReported() bool { return u.reported }

// enterCount calls EnterCount for r's customer, if there are both.
func (g *Registry) enterCount(r *request.Request) (leave func(), waited bool) {
	if r.Caller.Customer == nil || g.EnterCount == nil {
		return func() {}, false
	}
	return g.EnterCount(r.Caller.Customer)
}

// beginCharge is enterCount for a request that has not been charged. If a checkpoint arrives while it waits, that one applies.
func (g *Registry) beginCharge(r *request.Request) (leave func()) {
	leave, waited := g.enterCount(r)
	if waited {
		g.refreshCustomer(r)
	}
	return leave
}

// refreshCustomer gives a request that has waited its customer's current limits.
func (g *Registry) refreshCustomer(r *request.Request) {
	then := r.Caller.Customer
	if then == nil || g.Customers == nil || r.Batch() != nil {
		return
	}
	if current := g.Customers.Customer(then.Name); current != nil && current.Plan == then.Plan {
		r.Caller.Customer = current
	}
}

// reserve notes the estimates that quotas have charged a customer, until release.
func (b *Bill) reserve(c *customer.Customer) {
	for i := range b.uses {
		if u := &b.uses[i]; u.p.settle != nil && u.p.Algorithm == "quota" {
			r := u.reservation(c, b.req.Arrived())
			r.InRedis = u.v.strict != nil && b.usesStore() && b.remote.chargedBy == byStore
			b.reserved = append(b.reserved, r)
		}
	}
	for i := range b.reserved {
		b.set.registry.reservations.Reserve(&b.reserved[i])
	}
}

func (b *Bill) release() {
	for i := range b.reserved {
		b.set.registry.reservations.Release(&b.reserved[i])
	}
	b.reserved = b.reserved[:0]
}

// releaseOf ends the reservation for a cost that has been corrected. Sending the response may take much longer.
func (b *Bill) releaseOf(p *policy) {
	for i := range b.reserved {
		if r := &b.reserved[i]; r.Policy == p.Name {
			b.set.registry.reservations.Release(r)
		}
	}
}

// reservation describes u's present cost. then is the customer as it was when the request began.
func (u *use) reservation(then *customer.Customer, now mono.Time) cost.Reservation {
	was := entitlement{credits: then.Credits}.credit(u.p, now)
	if was.Number == 0 { // The request's limit had no top-ups.
		was.Base = min(u.v.spec.Rate.N, customer.MaxLimit)
	}
	account := cost.Account{Policy: u.p.Name, Customer: then.Name}
	return cost.Reservation{Account: account, Units: u.n, Checkpoint: was.Number, Base: was.Base}
}

// FinalCost is what a request has cost a customer in one quota.
type FinalCost struct {
	Customer *customer.Customer // This is the customer as it is at the request's end.
	Policy   string
	Units    int64 // It is negative for a refund.
}

// reportCost reports a customer's final cost in a quota. It is late if the limit was lowered since the request began.
func (u *use) reportCost(g *Registry, r *request.Request, now mono.Time) {
	then := r.Caller.Customer
	if then == nil || g.OnLateCost == nil || u.p.Algorithm != "quota" {
		return
	}
	countsApart := u.v.count != u.p.table[0].count
	current := g.Customers.Customer(then.Name)
	if current == nil || countsApart || u.p.countsMessages() {
		return
	}
	u.reported = true
	if current != then {
		if late, ok := g.current.Load().lateCost(u.reservation(then, now), current, now); ok {
			g.OnLateCost(late)
			return
		}
	}
	if g.OnFinalCost != nil {
		g.OnFinalCost(FinalCost{Customer: current, Policy: u.p.Name, Units: u.n})
	}
}

// lateCost returns a request's units if its customer's limit has been lowered since it began. current may be nil.
func (s *Set) lateCost(r cost.Reservation, current *customer.Customer, now mono.Time) (late customer.LateCost, ok bool) {
	if current == nil || len(current.Credits) == 0 {
		return late, false
	}
	i := slices.IndexFunc(s.policies, func(p *policy) bool { return p.AnswersTo(r.Policy) }) // It may have been renamed.
	if i < 0 {
		return late, false
	}
	p := s.policies[i]
	if p.countsMessages() {
		return late, false
	}
	is := entitlement{credits: current.Credits}.credit(p, now)
	base := is.BaseSince(customer.Checkpoint{Number: r.Checkpoint, Base: r.Base})
	late = customer.LateCost{Customer: r.Customer, Policy: p.Name, Until: is.Until, Base: base, Units: r.Units}
	return late, is.Number > 0 && is.Base < base
}

// awaitsLateCosts reports whether late costs may still raise the limit of r's customer, so that a refusal is not final. r may be nil.
func (u *use) awaitsLateCosts(r *request.Request, now mono.Time) bool {
	if r == nil || r.Caller.Customer == nil {
		return false
	}
	return u.v.row == 0 && entitlement{credits: r.Caller.Customer.Credits}.credit(u.p, now).AwaitsLateCosts()
}
