package policy

import (
	"net/http"
	"slices"
	"time"

	"weir/gateway/request/cost"
	"weir/gateway/verdict"
	"weir/internal/usage/invoice"
	"weir/limiter"
)

// This file describes a refusal to the client.

// refusal returns the verdict of use i, which has refused.
func (b *Bill) refusal(i int, retry time.Duration) verdict.Verdict {
	u := &b.uses[i]
	if b.failedClosed() {
		return verdict.Verdict{Reason: verdict.NoStore, Detail: "policy " + u.p.Name + " depends on a store that is unavailable"}
	}
	v := verdict.Verdict{Reason: verdict.Limited, Status: u.p.refusalStatus(retry), Limit: &u.v.text, Retry: retry}
	if b.penalties.refused {
		v.Limit = &u.v.penaltyText
	}
	return v
}

// noteShortfall sets b.Shortfall for the refusal v of use i, and states v's limit in the currency of the cost.
func (b *Bill) noteShortfall(v *verdict.Verdict, i int, d *limiter.Decision) {
	u := &b.uses[i]
	if v.Limit != &u.v.text { // A penalty or an outage refuses any cost.
		return
	}
	currency := chargedQuote(u.p.Policy, b.req).Currency()
	b.Shortfall = u.shortfall(d, currency, b.set.customerDim)
	if b.Shortfall.Cause != 0 {
		b.Shortfall.MaxTokensField, b.Shortfall.MaxTokens = b.fittingOutput(i)
	}
	v.Limit = u.v.textIn(currency)
}

// shortfall describes the decision d, which has refused u. It is empty if costs don't matter to u's limit.
func (u *use) shortfall(d *limiter.Decision, currency string, customerDim int) cost.Shortfall {
	if u.n == 1 && currency == "" || u.v.Limit == 0 || u.p.distinct != nil {
		return cost.Shortfall{}
	}
	s := cost.Shortfall{Cause: cost.Spent, IsEstimate: u.p.settle != nil, Cost: u.n, Left: d.Left, Capacity: u.v.Burst, Currency: currency}
	takesTopUps := u.p.Algorithm == "quota" && u.v.row == 0 && slices.Equal(u.p.dims, []int{customerDim})
	switch {
	case d.Retry == limiter.Never && s.Cost > s.Capacity && !takesTopUps:
		s.Cause = cost.TooLarge
	case d.Retry == limiter.Soon:
		s.Cause = cost.OnlyReserved
	}
	return s
}

// textIn returns v's text with its limit as an amount of a currency. If that is "", the limit stays in units.
func (v *variant) textIn(currency string) *verdict.Limit {
	if currency == "" {
		return &v.text
	}
	text := v.text
	text.Allows = v.allows(invoice.FormatMillionths(v.Limit, currency))
	return &text
}

// refusalStatus returns 402 if p is set to answer that and the key has run out, or else 0 for the usual status.
func (p *policy) refusalStatus(retry time.Duration) int {
	if p.Status == http.StatusPaymentRequired && retry != limiter.Soon {
		return p.Status
	}
	return 0
}
