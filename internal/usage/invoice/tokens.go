package invoice

import (
	"slices"

	"weir/internal/config"
	"weir/internal/usage"
)

// This file chooses the prices of tokens, for invoices and for quotes.

// tokenMeasures has the measure of each usage.TokenKind.
var tokenMeasures = [...]string{config.InputTokens, config.CachedTokens, config.OutputTokens, config.CacheWriteTokens}

// tokenCounts has a number for each usage.TokenKind.
type tokenCounts [len(tokenMeasures)]int64

// allTokenRows stands for all rows of tokens among the policies that a calculation reads. No policy has this name.
const allTokenRows = "tokens:"

// tokenRate returns the price of a kind of tokens, or nil. Cache reads and writes without a price of their own count as input.
func (t *tariff) tokenRate(kind usage.TokenKind, route string, it item) *rate {
	if slices.ContainsFunc(t.rates, func(r *rate) bool { return it.is(failed, r) }) {
		return nil
	}
	for _, r := range t.rates {
		if r.Measure == tokenMeasures[kind] && r.covers(route) && !it.is(excluded, r) {
			return r
		}
	}
	if kind == usage.CachedTokens || kind == usage.CacheWriteTokens {
		return t.tokenRate(usage.InputTokens, route, it)
	}
	return nil
}

// sellsTokens reports whether a plan or the top level has a price for tokens, whatever its condition. Tokens without a price
// are then a mistake. Otherwise the calls are billed in another way.
func (l *priceList) sellsTokens(plan string) bool {
	hasTokens := func(g *priceGroup) bool { return g != nil && g.hasTokens }
	return hasTokens(l.groups[plan]) || hasTokens(l.groups[""])
}

// unpricedTokens is the tokens that no price took.
type unpricedTokens struct {
	counts   tokenCounts
	requests tokenCounts // A call counts under each kind that it has.
}

func (u *unpricedTokens) add(kind usage.TokenKind, requests, tokens int64) {
	u.requests[kind] += requests
	u.counts[kind] = cappedSum(u.counts[kind], tokens)
}

// byMeasure returns the counts that are not zero, or nil.
func (u *unpricedTokens) byMeasure() (all map[string]int64) {
	for kind, n := range u.counts {
		if n == 0 {
			continue
		}
		if all == nil {
			all = map[string]int64{}
		}
		all[tokenMeasures[kind]] = n
	}
	return all
}
