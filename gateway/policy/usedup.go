package policy

import (
	"weir/gateway/policy/usedup"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file lets a gateway refuse the keys that the store has reported as used up.

func (u *use) usedUpKey() usedup.Key { return usedup.Key{Count: u.v.count, Hash: u.key} }

// asUsedUp describes n units of u. It is false if the store's answer is of no use later: a seat may be freed at any time, and
// only the store knows which distinct values are free of charge.
func (u *use) asUsedUp(n int64) (r usedup.Request, applies bool) {
	spec := &u.v.spec
	limit := usedup.Limit{
		Rate:    limiter.Rate{N: u.v.Limit, Per: spec.Rate.Per, Burst: u.v.Burst},
		Period:  spec.Calendar.Period,
		Refills: spec.Algorithm == limiter.TokenBucket || spec.Algorithm == limiter.LeakyBucket,
		MaxWait: spec.MaxWait,
	}
	canRefuse := n > 0 && !u.v.soft
	return usedup.Request{Key: u.usedUpKey(), Limit: limit, Units: n}, canRefuse && !u.p.seats && u.p.Distinct == ""
}

// refuseJustRefused returns the bill's index of a policy that the store has just refused, or -1.
func (r *remote) refuseJustRefused(now mono.Time) int {
	for i := range r.steps {
		st := &r.steps[i]
		if request, applies := st.asUsedUp(st.n); applies {
			if d, isRefused := r.usedUp.JustRefused(&request, now); isRefused {
				return r.refuseUnasked(st, d, now)
			}
		}
	}
	return -1
}

// refuseUnasked lets st refuse with d, and returns its index in the bill.
func (r *remote) refuseUnasked(st *remoteStep, d limiter.Decision, now mono.Time) int {
	r.skipAll()
	r.decisions[st.at] = d
	st.v.limiter.Count(st.key, false, now)
	return st.at
}

// stillUsedUp returns the refusal of n units in an outage, if the store's last answer calls for one.
func (u *use) stillUsedUp(known *usedup.Table, n int64) (d limiter.Decision, isRefused bool) {
	request, applies := u.asUsedUp(n)
	if !applies || u.p.OnOutage == "open" {
		return d, false
	}
	return known.StillUsedUp(&request, mono.Now())
}

// spendUsedUp counts a request that the fallback has admitted.
func (r *remote) spendUsedUp(now mono.Time) {
	for i := range r.steps {
		if request, applies := r.steps[i].asUsedUp(r.steps[i].n); applies {
			r.usedUp.Spend(&request, now)
		}
	}
}

// correctUsedUp follows a change of a step's cost by delta.
func (r *remote) correctUsedUp(step int, delta int64) {
	st, a := &r.steps[step], &r.answers[step]
	if delta < 0 {
		r.usedUp.Refund(st.usedUpKey(), -delta)
	}
	request, applies := st.asUsedUp(delta)
	if !applies {
		return
	}
	now := mono.Now()
	if r.chargedBy == byStore && a.Left > 0 && delta >= a.Left { // The final cost uses the key up.
		r.usedUp.Note(&request, limiter.Decision{OK: true, Reset: a.Reset}, r.answered, r.answered)
	}
	r.usedUp.Spend(&request, now)
}

// repeatsKey reports whether an earlier step uses the same count.
func (r *remote) repeatsKey(step int) bool {
	for i := range step {
		if r.steps[i].usedUpKey() == r.steps[step].usedUpKey() {
			return true
		}
	}
	return false
}
