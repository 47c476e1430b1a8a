package policy

import (
	"cmp"
	"math"
	"sort"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/match/expr"
	"weir/limiter"
)

// This file decides how much of a model call's output a limit reserves. SDKs ask for a model's largest output by default, so the
// whole estimate of a greeting may exceed the whole limit.

// maxReservedOutput is how many output tokens a limit reserves if it can settle the rest as debt.
const maxReservedOutput = 4096

// allowsDebt reports whether u may reserve less than its estimate. Prepaid money must cover the worst case.
func (u *use) allowsDebt() bool {
	isPrepaid := u.p.Prepaid || u.toppedUp || !u.p.Window.Renews()
	return !isPrepaid && u.p.settle != nil && u.p.settle.Needs().Answer()
}

func (u *use) estimatesOutput(r *request.Request) bool {
	return u.p.cost.ReadsTokens() && r.Body != nil && r.Body.Estimate.Output > 0 && r.Body.Unpriced == nil
}

// boundOutput lowers u's cost to its input and a part of its output. That part is at most half of what the limit can hold beside
// the input, so only the input can make a call too large.
func (u *use) boundOutput(r *request.Request) {
	if !u.estimatesOutput(r) || !u.allowsDebt() || u.n == 0 {
		return
	}
	whole := r.Body.Estimate.Tokens
	reserved := u.n
	if whole.Output > maxReservedOutput {
		reserved = min(reserved, u.p.unitsFor(r, expr.Tokens{Input: whole.Input, Output: maxReservedOutput}))
	}
	capacity := cmp.Or(u.v.Burst, math.MaxInt64)
	if reserved > capacity/2 {
		input := u.p.unitsFor(r, expr.Tokens{Input: whole.Input})
		reserved = min(reserved, input+max(0, capacity-input)/2)
	}
	reserved = max(reserved, 1)                        // A cost of 0 would pass an overdrawn limit.
	u.unreserved = max(0, min(u.n, capacity)-reserved) // An absurd max_tokens must not put a shared key into debt for days.
	u.n = reserved
}

// unitsFor returns what r would cost up front with other tokens.
func (p *policy) unitsFor(r *request.Request, tokens expr.Tokens) int64 {
	whole := r.Body.Estimate.Tokens
	r.Body.Estimate.Tokens = tokens
	units := p.units(r)
	r.Body.Estimate.Tokens = whole
	return units
}

// chargeWholeEstimate is for a use whose real cost stays unknown. Hiding the cost must not make a call cheaper.
func (b *Bill) chargeWholeEstimate(i int, now mono.Time) {
	if u := &b.uses[i]; u.unreserved > 0 && u.p.distinct == nil {
		u.n += u.unreserved
		u.unreserved = 0
		b.correctStep(i, u.n, now)
	}
}

// fittingOutput returns the field that limits the request's output, and its largest value that fits all limits that were asked.
// That is 0 if no value fits, or if the field is not why that step has refused.
func (b *Bill) fittingOutput(refused int) (field string, most int64) {
	r, ds := b.req, b.decisions()
	if !b.uses[refused].lacksOutput(r, &ds[refused]) {
		return "", 0
	}
	field, addedInput := r.ModelCall.LimitField(&r.Body.Document)
	most = math.MaxInt64
	for i := range b.uses {
		if u := &b.uses[i]; u.lacksOutput(r, &ds[i]) {
			most = min(most, u.largestOutput(r, addedInput, ds[i].Left))
		}
	}
	if most == 0 {
		return "", 0
	}
	return field, most
}

// lacksOutput reports whether u must reserve r's whole output, and its decision d has too few units left for that.
func (u *use) lacksOutput(r *request.Request, d *limiter.Decision) bool {
	refuses := !d.OK && !u.v.soft && u.n > d.Left
	return refuses && u.estimatesOutput(r) && !u.allowsDebt()
}

// largestOutput returns the most tokens in each of r's outputs with which r costs at most left.
func (u *use) largestOutput(r *request.Request, addedInput, left int64) int64 {
	e := r.Body.Estimate
	exceeds := func(i int) bool {
		return u.p.unitsFor(r, expr.Tokens{Input: e.Input + addedInput, Output: int64(i+1) * e.Outputs}) > left
	}
	if exceeds(0) { // This spares the search once the credit is used up.
		return 0
	}
	return int64(sort.Search(int(e.Output/e.Outputs), exceeds))
}
