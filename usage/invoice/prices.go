package invoice

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"time"

	"weir/config"
	"weir/internal/expr"
	"weir/usage"
	"weir/usage/report"
)

// priceList is the validated prices, with their conditions and times compiled.
type priceList struct {
	report.Schema
	prices     []config.Price
	conditions map[string]*expr.Program // by source
	times      map[string]time.Time     // by text
	clear      map[[2]string]string     // the values that conditions name, by dimension and stored value
}

func compile(prices []config.Price, s report.Schema) (*priceList, error) {
	l := &priceList{s, prices, map[string]*expr.Program{}, map[string]time.Time{}, map[[2]string]string{}}
	env, err := expr.NewEnv(s.By)
	if err != nil {
		return nil, err
	}
	for _, p := range prices {
		for _, o := range append([]config.PriceOverride{{When: p.When}}, p.Overrides...) {
			l.times[o.From], _ = config.ParseTime(o.From, s.Zone) // "" gives the zero time
			l.times[o.Until], _ = config.ParseTime(o.Until, s.Zone)
			if o.When == "" || l.conditions[o.When] != nil {
				continue
			}
			if l.conditions[o.When], err = env.Compile(o.When, expr.Bool); err != nil {
				return nil, fmt.Errorf("price %s: %w", p.Name, err)
			}
			for _, name := range s.By {
				values, _ := l.conditions[o.When].Compared(name)
				for _, v := range values {
					l.clear[[2]string{name, s.Stored(name, v)}] = v
				}
			}
		}
	}
	return l, nil
}

// cuts returns from, the times between at which a price changes, and to.
func (l *priceList) cuts(from, to time.Time) []time.Time {
	cuts := []time.Time{from, to}
	for _, t := range l.times {
		if t.After(from) && t.Before(to) {
			cuts = append(cuts, t)
		}
	}
	slices.SortFunc(cuts, time.Time.Compare)
	return slices.CompactFunc(cuts, time.Time.Equal)
}

// payerValues shows a payer to conditions. Validation ensures that they read only dimensions.
type payerValues struct {
	expr.Request
	values []string
}

func (p payerValues) Dimension(i int) (string, bool) { return p.values[i], p.values[i] != "" }

// of returns the prices and overrides whose conditions hold for a payer. A condition that fails leaves the payer without prices.
func (l *priceList) of(payer usage.Payer) (prices []config.Price, err error) {
	var in payerValues
	for _, name := range l.By {
		stored := payer.Get(name)
		in.values = append(in.values, cmp.Or(l.clear[[2]string{name, stored}], stored))
	}
	holds := func(when string) bool {
		if when == "" {
			return true
		}
		ok, bad := l.conditions[when].Bool(in)
		if bad != nil {
			err = fmt.Errorf("the condition %s fails: %w", when, bad)
		}
		return ok
	}
	for _, p := range l.prices {
		if holds(p.When) {
			p.Overrides = slices.DeleteFunc(slices.Clone(p.Overrides), func(o config.PriceOverride) bool { return !holds(o.When) })
			prices = append(prices, p)
		}
	}
	if err != nil {
		return nil, err
	}
	return prices, nil
}

// tiers returns the terms of a payer's price at t. Tier 0 is what is included, and the last has no end.
func (l *priceList) tiers(p *config.Price, t time.Time) []config.Tier {
	included, price, tiers := p.Included, p.Price, p.Tiers
	for _, o := range slices.Backward(p.Overrides) {
		if t.Before(l.times[o.From]) || o.Until != "" && !t.Before(l.times[o.Until]) {
			continue
		}
		if o.Included != nil {
			included = *o.Included
		}
		if o.Price != "" || len(o.Tiers) > 0 {
			price, tiers = o.Price, o.Tiers
		}
	}
	if price != "" {
		tiers = []config.Tier{{Price: price}}
	}
	tiers = append([]config.Tier{{UpTo: included, Price: "0"}}, tiers...)
	tiers[len(tiers)-1].UpTo = math.MaxInt64
	return tiers
}

func quantity(c usage.Counts, measure string) int64 {
	switch measure {
	case "requests":
		return c.Requests
	case "successes":
		return c.Requests - c.Errors
	case "bytes_in":
		return c.BytesIn
	case "bytes_out":
		return c.BytesOut
	}
	return c.Units
}

func decimal(text string) *big.Rat {
	r, ok := new(big.Rat).SetString(cmp.Or(text, "0"))
	if !ok {
		panic("BUG: the price " + text + " passed validation")
	}
	return r
}

// round writes an amount in the minor units of its currency. Halves round up.
func round(amount *big.Rat, currency string) string {
	return amount.FloatString(config.MinorUnits(currency))
}

func add(a, b, currency string) string {
	return round(new(big.Rat).Add(decimal(a), decimal(b)), currency)
}
