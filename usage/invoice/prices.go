package invoice

import (
	"cmp"
	"context"
	"encoding/binary"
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
	prices    []config.Price
	index     conditionIndex            // of the prices
	overrides []conditionIndex          // of each price's overrides
	times     map[string]time.Time      // by text
	clear     map[dimensionValue]string // the values that conditions name, by stored value
	tariffs   map[string]*tariff        // by the positions of their prices and overrides
}

func compile(ctx context.Context, prices []config.Price, s report.Schema) (*priceList, error) {
	l := &priceList{
		Schema:  s,
		prices:  prices,
		times:   map[string]time.Time{"": {}},
		clear:   map[dimensionValue]string{},
		tariffs: map[string]*tariff{},
	}
	env, err := expr.NewEnv(s.By)
	if err != nil {
		return nil, err
	}
	compiled := map[string]*condition{"": nil}
	var ofPrices []*condition
	for _, p := range prices {
		var conditions []*condition
		for _, o := range append([]config.PriceOverride{{When: p.When}}, p.Overrides...) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			l.addTime(o.From)
			l.addTime(o.Until)
			c, known := compiled[o.When]
			if !known {
				if c, err = compileCondition(env, s.By, o.When); err != nil {
					return nil, fmt.Errorf("price %s: %w", p.Name, err)
				}
				compiled[o.When] = c
				l.addValues(c)
			}
			conditions = append(conditions, c)
		}
		ofPrices = append(ofPrices, conditions[0])
		l.overrides = append(l.overrides, indexConditions(conditions[1:]))
	}
	l.index = indexConditions(ofPrices)
	return l, nil
}

func (l *priceList) addTime(text string) {
	if _, known := l.times[text]; !known {
		l.times[text], _ = config.ParseTime(text, l.Zone) // it passed validation
	}
}

func (l *priceList) addValues(c *condition) {
	for dimension, values := range c.named {
		for _, value := range values {
			l.clear[dimensionValue{dimension, l.Stored(l.By[dimension], value)}] = value
		}
	}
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

// policies returns the policies whose sums the prices need. The first is "", for the totals.
func (l *priceList) policies() []string {
	all := []string{""}
	for i := range l.prices {
		all = append(all, countedBy(&l.prices[i])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// countedBy returns the policies whose sums a price takes. "" stands for the totals.
func countedBy(p *config.Price) []string {
	if p.Policy == "" && len(p.FormerPolicies) > 0 {
		return p.FormerPolicies
	}
	return append([]string{p.Policy}, p.FormerPolicies...)
}

// tariff is the prices and overrides whose conditions hold for some payers.
type tariff struct {
	prices []config.Price
	claims map[label][]int
}

// label is a route, by its number in a calculation, a policy, and the payer's plan at the time.
type label struct {
	route  int
	policy string
	plan   string
}

// tariffOf returns a payer's tariff. It fails if a condition does.
func (l *priceList) tariffOf(payer usage.Payer) (*tariff, error) {
	values := make([]string, len(l.By))
	for i, name := range l.By {
		stored := payer.Get(name)
		values[i] = cmp.Or(l.clear[dimensionValue{i, stored}], stored)
	}
	prices, err := l.index.holding(values)
	if err != nil {
		return nil, err
	}
	var key []byte
	overrides := make([][]int, len(prices))
	for n, i := range prices {
		if overrides[n], err = l.overrides[i].holding(values); err != nil {
			return nil, err
		}
		key = binary.AppendVarint(key, int64(-1-i))
		for _, j := range overrides[n] {
			key = binary.AppendVarint(key, int64(j))
		}
	}
	if known := l.tariffs[string(key)]; known != nil {
		return known, nil
	}
	made := &tariff{claims: map[label][]int{}}
	for n, i := range prices {
		p := l.prices[i]
		p.Overrides = nil
		for _, j := range overrides[n] {
			p.Overrides = append(p.Overrides, l.prices[i].Overrides[j])
		}
		made.prices = append(made.prices, p)
	}
	l.tariffs[string(key)] = made
	return made, nil
}

// claim returns the first price of each measure that takes the sums of a label.
func (t *tariff) claim(l label, route string) []int {
	claims, known := t.claims[l]
	if known {
		return claims
	}
	for i := range t.prices {
		p := &t.prices[i]
		allRoutes := len(p.Routes)+len(p.FormerRoutes) == 0
		onRoute := allRoutes || slices.Contains(p.Routes, route) || slices.Contains(p.FormerRoutes, route)
		taken := slices.ContainsFunc(claims, func(j int) bool { return t.prices[j].Measure == p.Measure })
		applies := p.Measure != config.FeeMeasure && (p.Plan == "" || p.Plan == l.plan)
		if applies && onRoute && !taken && slices.Contains(countedBy(p), l.policy) {
			claims = append(claims, i)
		}
	}
	t.claims[l] = claims
	return claims
}

// termsAt returns a payer's price with the overrides that hold at t.
func (l *priceList) termsAt(p *config.Price, t time.Time) config.Price {
	terms := *p
	for _, o := range slices.Backward(p.Overrides) {
		if t.Before(l.times[o.From]) || o.Until != "" && !t.Before(l.times[o.Until]) {
			continue
		}
		if o.Included != nil {
			terms.Included = *o.Included
		}
		if o.Price != "" || len(o.Tiers) > 0 {
			terms.Price, terms.Tiers = o.Price, o.Tiers
		}
	}
	return terms
}

// tiers returns the tiers of a payer's price at t. Tier 0 is what is included, and the last has no end.
func (l *priceList) tiers(p *config.Price, t time.Time) []config.Tier {
	terms := l.termsAt(p, t)
	if terms.Price != "" {
		terms.Tiers = []config.Tier{{Price: terms.Price}}
	}
	tiers := append([]config.Tier{{UpTo: terms.Included, Price: "0"}}, terms.Tiers...)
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
