package cost

import (
	"weir/internal/match/expr"
	"weir/internal/usage"
)

// Split returns the parts of a call's tokens that can have their own prices. The input includes the cache writes.
func Split(t expr.Tokens) usage.Tokens {
	return usage.Tokens{
		usage.InputTokens:  t.Input - t.Cached,
		usage.CachedTokens: t.Cached,
		usage.OutputTokens: t.Output,
	}
}

// Price implements expr.Priced.
func (r *Response) Price() (int64, error) {
	t, err := r.Tokens()
	if err != nil {
		return 0, err
	}
	amount, err := r.Quote.AmountWithCacheWrites(Split(t), t.CacheWrite)
	if err != nil {
		r.jsonErr = err
	}
	return amount, err
}

// Metered is the tokens that usage records for a request on a route with api. The zero value records nothing.
type Metered struct {
	Recorded bool        // The request gets rows of tokens.
	Awaited  bool        // The response reports them. Otherwise the call is free.
	Prepaid  bool        // A prepaid policy has charged their price.
	Tokens   expr.Tokens // They are the estimate until Settle.

	PricesCacheWrites bool // Cache writes get a row of their own. Otherwise they stay in the input.
}

// Settle takes the tokens of a response that has ended. If that reports none, they are guessed or estimated, and the error says why.
func (m *Metered) Settle(r *Response) error {
	t, err := r.Tokens()
	if err != nil {
		m.Tokens = r.Estimate.Tokens
		return bodyError{err}
	}
	m.Tokens = t
	return r.Unreported()
}

// Rows yields the name and the counts of each row.
func (m *Metered) Rows(yield func(string, usage.Counts) bool) {
	var counts [usage.CacheWriteTokens + 1]int64
	parts := Split(m.Tokens)
	copy(counts[:], parts[:])
	if m.PricesCacheWrites {
		counts[usage.InputTokens] -= m.Tokens.CacheWrite
		counts[usage.CacheWriteTokens] = m.Tokens.CacheWrite
	}
	for i, n := range counts {
		kind := usage.TokenKind(i)
		hasRow := m.Recorded && (n > 0 || kind == usage.InputTokens)
		if hasRow && !yield(kind.Row(m.Prepaid), usage.Counts{Requests: 1, Units: n}) {
			return
		}
	}
}
