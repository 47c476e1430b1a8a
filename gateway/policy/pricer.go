package policy

import (
	"strings"
	"time"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
)

// pricer gives policies the prices that an invoice would use.
type pricer struct {
	quoter  *invoice.Quoter
	payerOf func(*request.Request) usage.Payer
	planOf  func(*request.Request) string // It returns the payer's plan.
}

// findQuote looks up the prices of a call once, so that its estimate and its response have the same.
func (p *pricer) findQuote(r *request.Request) {
	body := r.Body
	if body.Quote != nil || body.Unpriced != nil {
		return
	}
	generates := body.Estimate.Output > 0
	body.Quote, body.Unpriced = p.quoter.Quote(p.payerOf(r), p.planOf(r), r.Route, generates, time.Now())
}

// currency returns the currency whose millionths a policy counts under a plan, or "". p may be nil.
func (p *pricer) currency(of *config.Policy, plan string) string {
	if p == nil || !chargesExactPrice(of) {
		return ""
	}
	return p.quoter.Currency(plan)
}

// chargesExactPrice reports whether a policy's final charge is the price itself. Any other expression may change the unit.
func chargesExactPrice(p *config.Policy) bool {
	if p.Settle == "" {
		return strings.TrimSpace(p.Cost) == "request.price"
	}
	return strings.TrimSpace(p.Settle) == "response.price"
}

// chargedQuote returns the prices of r if the policy charges exactly those, or else nil.
func chargedQuote(p *config.Policy, r *request.Request) *invoice.Quote {
	if r.Body == nil || !chargesExactPrice(p) {
		return nil
	}
	return r.Body.Quote
}
