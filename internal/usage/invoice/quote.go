package invoice

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/report"
)

// Quoter finds the token prices that an invoice would use for one call. It is safe for concurrent use.
type Quoter struct {
	list *priceList
}

// NewQuoter compiles the prices of a validated configuration. stored is [report.Schema.Stored].
func NewQuoter(conf *config.Config, stored func(dimension, value string) string) (*Quoter, error) {
	prices := conf.AllPrices()
	schema := report.Schema{Zone: conf.Usage.Location(), By: conf.InvoiceBy(), Stored: stored}
	dimensions, err := Dimensions(schema.By, prices)
	if err != nil {
		return nil, err
	}
	list, err := compile(context.Background(), prices, schema, dimensions)
	return &Quoter{list: list}, err
}

// Quote is what one token of each kind costs, in millionths of a currency. It is immutable.
type Quote struct {
	each [len(tokenMeasures)]*big.Rat // It is nil for a kind without a price.

	currency string
}

// Quote returns the prices of a call at a time. payer has all dimensions of usage.by, and plan may be empty.
// It fails unless the call has a flat price for its input, and for its output if it generates any, all in one currency.
// The error can be shown to the caller.
func (q *Quoter) Quote(payer usage.Payer, plan, route string, generates bool, at time.Time) (*Quote, error) {
	l := q.list
	t, err := l.tariffOf(payer.Only(l.By), plan)
	if err != nil {
		return nil, errors.New("the condition of a price cannot be evaluated")
	}
	var it item
	if len(l.items) > 0 {
		it = l.itemOf(payer)
	}

	quote := new(Quote)
	currency := ""
	for kind := range usage.CacheWriteTokens + 1 {
		r := t.tokenRate(kind, route, it)
		if r == nil && kind == usage.OutputTokens && !generates {
			continue
		}
		if r == nil {
			return nil, noPrice(kind)
		}
		terms := l.termsAt(&r.Price, at)
		if terms.Price == "" || terms.Included > 0 {
			return nil, fmt.Errorf("the price of its %s has tiers or an allowance", r.Measure)
		}
		if currency != "" && r.Currency != currency {
			return nil, fmt.Errorf("its prices are in both %s and %s", currency, r.Currency)
		}
		currency = r.Currency
		quote.each[kind] = new(big.Rat).Mul(decimal(terms.Price), big.NewRat(1_000_000, r.Per))
	}
	quote.currency = currency
	return quote, nil
}

// Currency returns the currency of the prices, or "" if q is nil.
func (q *Quote) Currency() string {
	if q == nil {
		return ""
	}
	return q.currency
}

// IsFree reports whether all prices are zero. It returns false if q is nil.
func (q *Quote) IsFree() bool {
	isCharged := func(price *big.Rat) bool { return price != nil && price.Sign() != 0 }
	return q != nil && !slices.ContainsFunc(q.each[:], isCharged)
}

// FormatMillionths writes millionths of a currency as an exact amount, such as "0.25 EUR". n must not be negative.
func FormatMillionths(n int64, currency string) string {
	decimals := strings.TrimRight(fmt.Sprintf("%06d", n%1_000_000), "0")
	decimals += strings.Repeat("0", max(0, config.MinorUnits(currency)-len(decimals)))
	amount := strings.TrimSuffix(fmt.Sprintf("%d.%s", n/1_000_000, decimals), ".")
	return amount + " " + currency
}

func noPrice(kind usage.TokenKind) error {
	return fmt.Errorf("there is no price for its %s", tokenMeasures[kind])
}

// Amount returns the price of a call in millionths of the currency, rounded up. A nil Quote charges nothing.
func (q *Quote) Amount(tokens usage.Tokens) (int64, error) { return q.AmountWithCacheWrites(tokens, 0) }

// AmountWithCacheWrites is Amount for a call that has written some of its input tokens to the prompt cache.
func (q *Quote) AmountWithCacheWrites(tokens usage.Tokens, written int64) (int64, error) {
	counts := tokenCounts{usage.CacheWriteTokens: written}
	copy(counts[:], tokens[:])
	counts[usage.InputTokens] -= written

	sum := new(big.Rat)
	for kind, n := range counts {
		if q == nil || n == 0 {
			continue
		}
		if q.each[kind] == nil {
			return 0, noPrice(usage.TokenKind(kind))
		}
		sum.Add(sum, new(big.Rat).Mul(q.each[kind], big.NewRat(n, 1)))
	}
	whole, rest := new(big.Int).QuoRem(sum.Num(), sum.Denom(), new(big.Int))
	whole.Add(whole, big.NewInt(int64(rest.Sign())))
	if !whole.IsInt64() {
		return math.MaxInt64, nil
	}
	return whole.Int64(), nil
}

// Currency returns the currency of a plan's token prices, or else that of the top-level ones. It returns "" if there are several.
func (q *Quoter) Currency(plan string) (currency string) {
	group := q.list.groups[plan]
	if group == nil || !group.hasTokens {
		group = q.list.groups[""]
	}
	if group == nil {
		return ""
	}
	for _, position := range group.positions {
		p := &q.list.prices[position]
		if !p.CountsTokens() {
			continue
		}
		if currency != "" && p.Currency != currency {
			return ""
		}
		currency = p.Currency
	}
	return currency
}
