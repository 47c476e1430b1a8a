package policy

import (
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/limiter"
)

// probes reports whether a request with this cost pays only afterwards. A limiter grants 0 units even when it is overdrawn, so such
// a request asks for one unit, and gives that back at once.
func (p *policy) probes(cost int64) bool { return cost == 0 && p.settle != nil }

// alwaysProbes reports whether all of p's requests pay only afterwards.
func (p *policy) alwaysProbes() bool { return p.cost == nil && p.probes(p.fixedCost) }

// estimate sets what r costs up front.
func (u *use) estimate(r *request.Request) {
	isQuoted := u.p.readsPrice && r.ModelCall != nil && r.Body != nil
	if isQuoted {
		r.Rules.FindQuote(r)
	}
	u.n = u.p.units(r)
	if isQuoted && r.Body.Unpriced != nil && u.chargesPrice() { // A check refuses the call by this cost.
		u.n = maxHitUnits
	}
	isFree := isQuoted && chargedQuote(u.p.Policy, r).IsFree()
	u.probes = u.p.probes(u.n) && !isFree
}

// estimate sets the costs of r's uses, and raises its priority to that of their policies.
func estimate(uses []use, r *request.Request) []use {
	for i := range uses {
		uses[i].estimate(r)
		if uses[i].p.readsTokens {
			uses[i].boundOutput(r)
		}
		r.Priority = max(r.Priority, uses[i].p.priority)
	}
	return uses
}

// needs returns the units that must be left for the request to pass.
func (u *use) needs() int64 {
	switch {
	case u.probes:
		return 1
	case u.inherits:
		return 0
	}
	return u.n
}

// lostToProbes reports whether u's probe was refused only because other probes hold the last units, as they do while their
// requests wait for a peer or the store. Those units come back, so the limit is not used up.
func (u *use) lostToProbes(d limiter.Decision) bool {
	if u.isStrict() || (u.p.books && !u.v.shadow) { // Without its probe, a request would skip a bucket's queue.
		return false
	}
	return u.probes && u.p.alwaysProbes() && d.Retry == limiter.Soon
}

// returnProbes gives back the units that a successful take spent only to probe.
func (b *Bill) returnProbes(now mono.Time) {
	ds := b.decisions()
	for i := range b.uses {
		if u := &b.uses[i]; u.probes && ds[i].OK {
			b.correctStep(i, 0, now)
			if ds[i].Left != notAsked && ds[i].Wait == 0 {
				ds[i].Left = min(ds[i].Left+1, max(u.v.Limit, u.v.Burst))
			}
		}
	}
}
